/**
 * Publishes consecutive numbers of a batch in one request. Each handler runs up to its publish and waits there while the
 * next handler starts (publish/deferred.ts).
 *
 * - A request is a gap-free run of messages with one ordering key. It is sent after all earlier numbers are confirmed.
 * - If its outcome is unknown, its first number fails. That ends the batch, so nothing more is sent.
 * - If it is rejected, nothing was stored and no number is blamed. The rest of the batch runs one number at a time.
 */
import { PermanentError, TransientError } from '../../core/errors.ts';
import { messageBytes } from '../../core/message.ts';
import { Deferral, type DeferredPublish } from '../../publish/deferred.ts';
import { MAX_REQUEST_BYTES } from '../../publish/publisher.ts';
import { MAX_BATCH_SIZE } from '../stream/stream-state.ts';

export type BatchSteps<Entry, Result> = Readonly<{
  /** Runs the entry's handler. Never rejects. */
  run(entry: Entry, deferral?: Deferral): Promise<Result>;
  mayStart(entry: Entry): boolean;
  /** Whether the entry can reach its publish without I/O, which would delay the entries before it. */
  isReady(entry: Entry): boolean;
  /** Whether the lease and the entry's own time limit still allow a request. */
  maySend(entry: Entry): boolean;
}>;

type EntryRun<Entry, Result> = {
  readonly entry: Entry;
  readonly deferral: Deferral;
  readonly result: Promise<Result>;
  /** Undefined if the handler ended without a publish. */
  readonly deferred: DeferredPublish | undefined;
  isSent: boolean;
};

export class BatchPublish<Entry, Result> {
  readonly #entries: readonly Entry[];
  readonly #steps: BatchSteps<Entry, Result>;
  /** Runs that have started and whose result has not been returned. */
  readonly #runs = new Map<Entry, EntryRun<Entry, Result>>();
  #wasRejected = false;

  constructor(entries: readonly Entry[], steps: BatchSteps<Entry, Result>) {
    this.#entries = entries;
    this.#steps = steps;
  }

  /** A sent entry has a result even if no further entry may start. */
  isSent(entry: Entry): boolean {
    return this.#runs.get(entry)?.isSent === true;
  }

  /** Call it for each entry in order, up to the first failure. Returns undefined if the entry could not start. */
  async resultOf(entry: Entry): Promise<Result | undefined> {
    if (this.#wasRejected) return this.#steps.run(entry);
    const run = this.#runs.get(entry) ?? (await this.#startEntry(entry));
    if (!run.isSent && run.deferred !== undefined)
      void this.#sendRequest(await this.#collectRequestRuns(run, run.deferred));
    const result = await run.result;
    this.#runs.delete(entry);
    if (!this.#wasRejected) return result;
    return this.#steps.mayStart(entry) ? this.#steps.run(entry) : undefined;
  }

  /** Ends the runs that are still waiting. Their entries count as not started. */
  cancel(cause?: unknown): void {
    if (this.#runs.size === 0) return;
    const error = new TransientError(
      'DELIVERY_ABORTED',
      'The batch ended before this message was confirmed.',
      {
        cause,
      },
    );
    for (const { deferral } of this.#runs.values()) deferral.cancel(error);
    this.#runs.clear();
  }

  async #startEntry(entry: Entry): Promise<EntryRun<Entry, Result>> {
    const deferral = new Deferral();
    const result = this.#steps.run(entry, deferral);
    const deferred = await Promise.race([deferral.reached, result.then(() => undefined)]);
    const run = { entry, deferral, result, deferred, isSent: false };
    this.#runs.set(entry, run);
    return run;
  }

  /** Starts the entries after `firstRun` until one does not fit the request. That run waits for its turn. */
  async #collectRequestRuns(
    firstRun: EntryRun<Entry, Result>,
    firstPublish: DeferredPublish,
  ): Promise<readonly EntryRun<Entry, Result>[]> {
    const request = [firstRun];
    if (firstPublish.publishBatch === undefined) return request;
    let requestBytes = messageBytes(firstPublish.message);
    const firstIndex = this.#entries.indexOf(firstRun.entry);
    for (const entry of this.#entries.slice(firstIndex + 1, firstIndex + MAX_BATCH_SIZE)) {
      if (requestBytes >= MAX_REQUEST_BYTES || !this.#steps.isReady(entry) || !this.#steps.mayStart(entry))
        break;
      const run = await this.#startEntry(entry);
      const { deferred } = run;
      if (deferred?.publishBatch !== firstPublish.publishBatch) break;
      requestBytes += messageBytes(deferred.message);
      if (
        deferred.message.orderingKey !== firstPublish.message.orderingKey ||
        requestBytes > MAX_REQUEST_BYTES
      )
        break;
      request.push(run);
    }
    return request;
  }

  /** Settles the publishes of the request. Never rejects. */
  async #sendRequest(collectedRuns: readonly EntryRun<Entry, Result>[]): Promise<void> {
    const firstExpiredIndex = collectedRuns.findIndex(({ entry }) => !this.#steps.maySend(entry));
    const runs = firstExpiredIndex < 0 ? collectedRuns : collectedRuns.slice(0, firstExpiredIndex);
    for (const run of runs) run.isSent = true;
    const publishes = runs.flatMap(({ deferred }) => deferred ?? []);
    const [firstPublish] = publishes;
    if (firstPublish === undefined) return this.cancel();
    const publishBatch = publishes.length > 1 ? firstPublish.publishBatch : undefined;
    try {
      if (publishBatch === undefined)
        return firstPublish.resolve(await firstPublish.publish(firstPublish.message));
      const ids = await publishBatch(publishes.map(({ message }) => message));
      for (const [index, { resolve }] of publishes.entries()) resolve(ids[index] ?? '');
    } catch (error) {
      this.#wasRejected = publishBatch !== undefined && error instanceof PermanentError;
      if (this.#wasRejected) this.cancel(error);
      else for (const { reject } of publishes) reject(error);
    }
  }
}
