/**
 * Moves a replaced subscription's messages to its replacement. A snapshot holds the backlog and every later message of the
 * topic. It is named after the replacement, so a later run can finish the move. deploy/gcloud/subscriptions.bash does the same.
 */
import { basename } from 'node:path';
import { hasStatus, retriesForCall, retriesForNewResource } from '../google/google-errors.ts';
import type { GoogleProject } from '../google/google-project.ts';
import type { KeptSubscriptions } from './kept-subscriptions.ts';
import { print } from '../run-tool.ts';

type Precautions = KeptSubscriptions[string];
type Snapshot = Readonly<{ name: string; labels?: Readonly<Record<string, string>> }>;

const MAX_ID_LENGTH = 255;

/** While the subscription does not exist, only these labels of its snapshot show an operator's precautions. */
const PAUSED_LABEL = 'pubsub-guarantees-paused';
const RETENTION_LABEL = 'pubsub-guarantees-raised-retention';

/** Delivery is paused during these calls, so each is retried for only two minutes. */
const MAX_RETRIES = 5;

/** Each method takes the full names of subscriptions. `target` is the replacement. */
export class BacklogMoves {
  readonly #google: GoogleProject;
  #snapshots: Promise<readonly Snapshot[]> | undefined;

  constructor(google: GoogleProject) {
    this.#google = google;
  }

  /** Returns the first of `targets` for which an earlier run has left a snapshot. */
  async findEarlierSnapshot(targets: readonly string[]): Promise<string | undefined> {
    for (const target of targets) if (await this.readEarlierPrecautions(target)) return target;
    return undefined;
  }

  /** Returns undefined if no earlier run has left a snapshot for `target`. */
  async readEarlierPrecautions(target: string): Promise<Precautions | undefined> {
    const snapshots = await (this.#snapshots ??= this.#listSnapshots());
    const snapshot = snapshots.find(({ name }) => name === this.#snapshotOf(target));
    const { [PAUSED_LABEL]: paused, [RETENTION_LABEL]: retention } = snapshot?.labels ?? {};
    return snapshot && { paused: paused !== undefined, ...(retention && { retention }) };
  }

  /** Keeps a snapshot that exists. Throws if Pub/Sub rejects the snapshot. */
  async takeSnapshot(source: string, target: string, precautions?: Precautions): Promise<void> {
    const labels = precautions && {
      ...(precautions.paused && { [PAUSED_LABEL]: 'true' }),
      ...(precautions.retention && { [RETENTION_LABEL]: precautions.retention }),
    };
    await this.#send('PUT', this.#snapshotOf(target), { subscription: source, labels }).catch(
      (cause: Error) => {
        if (hasStatus(cause, 409)) return;
        throw new Error(
          `Pub/Sub rejected the snapshot of ${basename(source)}, so the subscription stays with its backlog.\n${cause.message}\nIf its oldest message is almost seven days old, let it drain first. To discard the backlog instead, run:\n  gcloud pubsub subscriptions seek ${source} --time=+PT0S`,
          { cause },
        );
      },
    );
  }

  /** Seeks `target` to the snapshot that is named after `owner`, and deletes the snapshot. Throws if the seek fails. */
  async finish(target: string, owner: string): Promise<void> {
    const snapshot = this.#snapshotOf(owner);
    await this.#send('POST', `${target}:seek`, { snapshot }).catch((cause: Error) => {
      throw new Error(
        `The backlog of ${basename(target)} is still in its snapshot. Deploy again to move it, before its oldest message is seven days old. If you have changed its topic or added ordering since the move began, first deploy without that edit.\n${cause.message}\nTo discard the backlog instead, first run:\n  gcloud pubsub snapshots delete ${snapshot}`,
        { cause },
      );
    });
    print(`  Moved the backlog to ${target}.`);
    await this.deleteSnapshot(owner);
  }

  async deleteSnapshot(target: string): Promise<void> {
    const snapshot = this.#snapshotOf(target);
    await this.#send('DELETE', snapshot).catch((error: Error) => {
      if (hasStatus(error, 404)) return;
      print(
        `Warning: the snapshot is billed until it expires or you run:\n    gcloud pubsub snapshots delete ${snapshot}\n${error.message}`,
      );
    });
  }

  #snapshotOf(target: string): string {
    const id = `pubsub-guarantees-move-${basename(target)}`.slice(0, MAX_ID_LENGTH);
    return `projects/${this.#google.id}/snapshots/${id}`;
  }

  async #listSnapshots(): Promise<readonly Snapshot[]> {
    const snapshots = await this.#google
      .list<Snapshot>('pubsub', `projects/${this.#google.id}/snapshots`, 'snapshots')
      .catch((error: unknown) => {
        // A caller without this permission cannot have started a move (see `findBacklogLosses`).
        if (hasStatus(error, 403)) return [];
        throw error;
      });
    return snapshots ?? [];
  }

  async #send(method: 'PUT' | 'POST' | 'DELETE', path: string, body?: object): Promise<void> {
    const retriesFor = method === 'POST' ? retriesForNewResource : retriesForCall;
    await this.#google.retry(
      async () => this.#google.send(method, 'pubsub', encodeURI(path), body),
      (error) => Math.min(retriesFor(error), MAX_RETRIES),
    );
  }
}
