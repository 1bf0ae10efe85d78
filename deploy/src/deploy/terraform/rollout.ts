/**
 * Derives the `stack` module's `rollout` variable from the running services. By itself, Terraform notices neither a
 * failed revision, nor a rotated secret, nor a rollback.
 */
import { basename } from 'node:path';
import { type Config, deriveTopology } from '../../config/index.ts';
import {
  activeTargets,
  type Container,
  hasFailed,
  logCommand,
  pinnedRevisions,
  type Revision,
  type RunResource,
  runPath,
  servingRevision,
  settingsOf,
  trafficCommand,
  type TrafficTarget,
} from '../google/cloud-run.ts';
import { describePauses } from '../plan/early-subscriptions.ts';
import type { GoogleProject } from '../google/google-project.ts';
import { listEarlyRemovals, withHeading } from '../plan/old-revisions.ts';
import {
  builtImage,
  nameOf,
  pendingChanges,
  type Plan,
  type ResourceChange,
  subscriberOf,
} from '../plan/plan.ts';
import type { StateResource } from '../plan/terraform-state.ts';
import { print } from '../run-tool.ts';
import { SecretVersions } from './secret-versions.ts';

type Routing = Readonly<{ traffic?: readonly TrafficTarget[]; held_subscribers?: readonly string[] }>;
type SqlInstance = Readonly<{ settings?: { ipConfiguration?: { serverCaMode?: string } } }>;

/** The last generation that did not start. It stays, because removing it would start another revision. */
const FAILED_GENERATION = 'pubsub-guarantees/failed-generation';
const SECRET_VERSIONS = 'pubsub-guarantees/secret-versions';
const RUN_TYPES = /^google_cloud_run_v2_(service|worker_pool)$/;

export class Rollout {
  /** The lines to print with the plan. */
  readonly notes = new Set<string>();
  readonly #google: GoogleProject;
  readonly #secretVersions: SecretVersions;
  readonly #config: Config;
  readonly #routing = new Map<string, Routing>();
  /** The services before this deployment. */
  #before: ReadonlyMap<string, RunResource> | undefined;
  #hasSharedCa: Promise<boolean | undefined> | undefined;

  constructor(google: GoogleProject, config: Config) {
    this.#google = google;
    this.#config = config;
    this.#secretVersions = new SecretVersions(google, config, this.notes);
  }

  /** Call this before every plan, because a revision may have failed since the last plan. */
  async readVariable(state: readonly StateResource[] = []): Promise<object> {
    const running = await this.#readServices();
    this.#before ??= running;
    const hasSharedCa = await (this.#hasSharedCa ??= this.#readSharedCa());
    const entries = deriveTopology(this.#config).services.map(async ({ name, secrets }) => {
      const service = running.get(name);
      const current = service?.template?.annotations ?? {};
      const before = this.#before?.get(name) ?? {};
      if (pinnedRevisions(service ?? {}).some((revision) => !pinnedRevisions(before).includes(revision)))
        throw new Error(`Someone has moved the traffic of ${name}. Deploy again to review the plan.`);
      // An interrupted deployment can leave a revision that is still starting, and may yet fail.
      const isUnready = hasFailed(service) || (service?.reconciling === true && before.reconciling === true);
      if (isUnready)
        this.notes.add(`The last revision of ${name} is not ready, so this plan starts a new revision.`);
      const annotations = {
        [FAILED_GENERATION]: isUnready ? (service?.generation ?? '0') : current[FAILED_GENERATION],
        [SECRET_VERSIONS]: await this.#secretVersions.readForService(
          name,
          Object.values(secrets),
          current[SECRET_VERSIONS],
        ),
      };
      const isGen2 = hasSharedCa ?? service?.template?.executionEnvironment === 'EXECUTION_ENVIRONMENT_GEN2';
      return [name, { annotations, second_generation: isGen2, ...this.#routing.get(name) }] as const;
    });
    return Object.fromEntries([
      ...(await Promise.all(entries)),
      ...(await this.#secretVersions.readFunctionEntries(state)),
    ]);
  }

  /** Decides about pinned traffic. Returns whether to plan again. */
  async routeTraffic(plan: Plan): Promise<boolean> {
    for (const [name, service] of this.#before ?? []) {
      const pinned = pinnedRevisions(service);
      if (pinned.length === 0) continue;
      const isSplit = activeTargets(service).length > 1;
      if (!isSplit && hasNewCode(plan, name)) {
        const tags = (service.traffic ?? []).flatMap((target) =>
          target.tag ? { ...target, percent: 0 } : [],
        );
        this.#routing.set(name, { traffic: [{ percent: 100 }, ...tags] });
        this.notes.add(
          `Warning: this plan ends the rollback of ${name} to ${pinned.join()}. The new code takes all its traffic. Any changed upload counts as new code, even an untracked file.`,
        );
        continue;
      }
      const reason = isSplit ? 'its traffic is split' : 'it is rolled back and this plan has no new code';
      this.notes.add(
        `Warning: ${name} keeps traffic on ${pinned.join(', ')}, because ${reason}. To use only the latest revision, run:\n  ${trafficCommand(this.#config, name)}`,
      );
      const held = await this.#findUnservedSubscribers(plan, name, pinned);
      if (held.length === 0) continue;
      this.#routing.set(name, { held_subscribers: held });
      this.notes.add(
        `Warning: a serving revision of ${name} cannot handle ${held.join(', ')}. These messages wait for up to 7 days, until you move the traffic and deploy again.`,
      );
    }
    return this.#routing.size > 0;
  }

  /**
   * Throws if a rebuild would release a rolled-back service's unchanged code. Keeping the traffic pinned is not enough:
   * after a failed rebuild, the next deployment would treat the pending image as a fix.
   */
  requireNoRebuiltRollback(plan: Plan): void {
    for (const [name, service] of this.#before ?? []) {
      const { image, url } = this.#config.services[name] ?? {};
      const isRolledBack = pinnedRevisions(service).length > 0 && activeTargets(service).length === 1;
      if (!isRolledBack || image !== undefined || hasNewCommand(plan, name)) continue;
      const [oldTag, newTag] = builtTags(plan, url === undefined ? 'services' : 'proxy');
      if (oldTag !== newTag) continue;
      throw new Error(
        `${name} is rolled back, and --rebuild would release the code of its last build again. Nothing was changed. First deploy a fix without --rebuild, or end the rollback:\n  ${trafficCommand(this.#config, name)}`,
      );
    }
  }

  /** Restarts the failed revisions that the applied plan left unchanged: those of Desk and the republisher. */
  async restartFailedRevisions({ resource_changes: changes = [] }: Plan): Promise<void> {
    for (const resource of changes.filter(({ type, change }) => RUN_TYPES.test(type) && change.before)) {
      const path = String(resource.change.before?.['id']);
      const service = await this.#google.get<RunResource>('run', path);
      if (!hasFailed(service)) continue;
      print(`The last revision of ${nameOf(resource)} is not ready. Starting a new revision…`);
      await this.#google.change('PATCH', 'run', `${path}?forceNewRevision=true`, service);
    }
  }

  /** Returns, by service, the serving revision that this deployment has replaced. */
  async readPreviousRevisions(): Promise<Record<string, string>> {
    const entries = [...(await this.#readServices(this.#google.forOptionalCalls()))].flatMap(
      ([name, service]) => {
        const previous = servingRevision(this.#before?.get(name) ?? {});
        return previous === undefined || previous === servingRevision(service)
          ? []
          : [[name, previous] as const];
      },
    );
    return Object.fromEntries(entries);
  }

  /** Returns the next step for each service whose revision has failed, and the failed plan's effects on the old revisions. */
  async describeFailures(plan: Plan): Promise<readonly string[]> {
    const google = this.#google.forOptionalCalls();
    const losses = [
      ...(await describePauses(google, plan)),
      ...withHeading('The old revisions may already have lost these:', listEarlyRemovals(plan)),
    ];
    // This plan does not show the removals of an earlier release that failed.
    const followsFailure =
      [...(this.#before?.values() ?? [])].some(hasFailed) ||
      pendingChanges(plan).some((each) => each.action_reason === 'replace_because_tainted');
    const outcome = losses.length > 0 || followsFailure ? 'is still the active revision' : 'keeps serving';
    const failures = [...(await this.#readServices(google).catch(() => []))].flatMap(([name, service]) => {
      if (!hasFailed(service)) return [];
      const serving = servingRevision(service);
      const state = serving === undefined ? '' : `, so ${serving} ${outcome}`;
      return `The new revision of ${name} did not start${state}. Read its log with:\n  ${logCommand(this.#config, name)}`;
    });
    return [...failures, ...losses];
  }

  /** Whether Cloud SQL's socket needs Cloud Run's second generation. Returns undefined if the instance is unreadable. */
  async #readSharedCa(): Promise<boolean | undefined> {
    const [, project, name] = /^(.+):.+:(.+)$/.exec(this.#config.stores.postgres?.instance ?? '') ?? [];
    if (name === undefined || Object.keys(this.#config.services).length === 0) return false;
    const path = `projects/${project}/instances/${name}`;
    const instance = await this.#google
      .forOptionalCalls()
      .get<SqlInstance>('sqladmin', path)
      .catch(() => undefined);
    if (instance === undefined)
      this.notes.add(`Warning: cannot read ${path}. If it has a shared CA, deploy again once you can.`);
    return instance && instance.settings?.ipConfiguration?.serverCaMode?.endsWith('_CAS_CA') === true;
  }

  async #readServices(google: GoogleProject = this.#google): Promise<ReadonlyMap<string, RunResource>> {
    const entries = Object.keys(this.#config.services).map(async (name) => {
      const service = await google.get<RunResource>('run', runPath(this.#config, name));
      return service === undefined ? [] : [[name, service] as const];
    });
    return new Map((await Promise.all(entries)).flat());
  }

  /** Returns the subscribers to which the plan gives an endpoint that one of `revisions` does not serve. */
  async #findUnservedSubscribers(
    plan: Plan,
    name: string,
    revisions: readonly string[],
  ): Promise<readonly string[]> {
    const subscriptions = pendingChanges(plan).filter(
      (each) =>
        this.#config.services[name]?.subscribers.includes(subscriberOf(each) ?? '') === true &&
        endpointOf(each, 'after') !== undefined &&
        (each.change.actions.includes('delete') || endpointOf(each, 'before') !== endpointOf(each, 'after')),
    );
    if (subscriptions.length === 0) return [];
    const settings = await Promise.all(
      revisions.map(async (id) => {
        const revision = await this.#google.get<Revision>(
          'run',
          `${runPath(this.#config, name)}/revisions/${id}`,
        );
        return settingsOf(revision, id);
      }),
    );
    const isServed = (each: ResourceChange): boolean =>
      settings.every(({ runBy, service, subscribers }) => {
        const subscriber = subscriberOf(each) ?? '';
        const [oldSource, newSource] = [subscribers, this.#config.subscribers].map((all) => {
          const { subscription = subscriber, topic = '', filter, orderingKeys } = all?.[subscriber] ?? {};
          return [subscription, basename(topic), filter, !orderingKeys].join();
        });
        return (
          runBy?.[subscriber] === name &&
          endpointOf(each, 'after') === service?.url &&
          oldSource === newSource
        );
      });
    return subscriptions.filter((each) => !isServed(each)).flatMap((each) => subscriberOf(each) ?? []);
  }
}

/** Returns a subscription's push endpoint without its query. */
const endpointOf = ({ change }: ResourceChange, side: 'before' | 'after'): string | undefined =>
  (change[side]?.['push_config'] as { push_endpoint?: string }[] | undefined)?.[0]?.push_endpoint?.split(
    '?',
  )[0];

/** Returns a service's container before and after the plan. */
function containersOf(plan: Plan, name: string): readonly Container[] {
  const resource = pendingChanges(plan).find((each) => RUN_TYPES.test(each.type) && nameOf(each) === name);
  return [resource?.change.before, resource?.change.after].map(
    (attributes) => (attributes?.['template'] as Revision[] | undefined)?.[0]?.containers?.[0] ?? {},
  );
}

/** Returns a built image's tag before and after the plan. The tag is a hash of the source. */
function builtTags(plan: Plan, image: string): readonly (string | undefined)[] {
  const build = plan.resource_changes?.find(({ address }) => builtImage(address) === image);
  return [build?.change.before, build?.change.after].map(
    (attributes) => (attributes?.['triggers_replace'] as string[] | undefined)?.[0],
  );
}

function hasNewCommand(plan: Plan, name: string): boolean {
  const [before, after] = containersOf(plan, name);
  const words = ({ command, args }: Container = {}): string => [command, args].flat().join(' ').trim();
  return words(before) !== words(after);
}

/** An image that is not built yet is absent from the plan, so it also differs. */
function hasNewCode(plan: Plan, name: string): boolean {
  const [before, after] = containersOf(plan, name);
  // Release 0.2.0 deployed a built image by its tag. Changing that tag to its digest is not new code.
  const [, builtTag] = builtTags(plan, 'services');
  return ![after?.image, builtTag].includes(before?.image) || hasNewCommand(plan, name);
}
