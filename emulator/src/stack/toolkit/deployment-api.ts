/**
 * The API through which Desk inspects the local stack as if it were a Google Cloud deployment. `GET
 * /deployment/KIND?name=NAME` responds in the format of Google's admin APIs. These reads trigger no injected faults and
 * do not delay a subscription's expiration.
 *
 * `POST /deployment/sweep:pause` and `/deployment/republisher:disable` simulate a paused Cloud Scheduler job and a
 * disabled App Engine service, so that you can rehearse those incidents. `:resume` and `:enable` undo them. `POST
 * /deployment/failures` records the error of a subscriber's delivery.
 */
import type { Duration, Subscription } from '../../pubsub/wire.ts';
import { type Child, isPortListening } from '../child.ts';
import type { RestHandler } from '../../edge/rest.ts';
import type { describeToolkit } from './description.ts';
import type { DroppedCounts } from './dropped-counts.ts';
import { handlerFailures } from './handler-failures.ts';
import type { Looks } from '../inspectors.ts';
import type { SweepScheduler } from './sweep-scheduler.ts';
import type { Samples } from './traffic-samples.ts';

export type DeploymentPorts = Readonly<{
  description: ReturnType<typeof describeToolkit>;
  looks: Looks;
  now(): number;
  sweeps: SweepScheduler;
  republisher: Child | undefined;
  samples: Samples;
  dropped: DroppedCounts;
}>;

/** One reader per resource kind. A reader returns undefined if no resource has that name. */
type ResourceReaders = Readonly<Record<string, (name: string) => object | undefined>>;

export function deploymentApi(ports: DeploymentPorts): RestHandler {
  const { description, sweeps, republisher } = ports;
  let isServing = true;
  const setRepublisherServing = async (shouldServe: boolean): Promise<void> => {
    if (shouldServe === isServing) return;
    isServing = shouldServe;
    await (shouldServe ? republisher?.start() : republisher?.stop());
  };
  const actions = new Map<string, () => unknown>([
    ['sweep:pause', () => sweeps.setPaused(true)],
    ['sweep:resume', () => sweeps.setPaused(false)],
    ['republisher:disable', () => setRepublisherServing(false)],
    ['republisher:enable', () => setRepublisherServing(true)],
  ]);
  const failures = handlerFailures(ports.looks);
  const readers = new Map<string, (name: string) => unknown>(
    Object.entries({
      ...pubsubReaders(ports),
      ...programReaders(ports),
      dropped: () => ({ series: ports.dropped.series() }),
      failures: (consumer: string) => ({
        messages: failures.of(consumer, subscriptionsOf(description, consumer)),
      }),
      application: (name: string) =>
        name.includes('/services/')
          ? { split: { allocations: { local: 1 } } }
          : { servingStatus: isServing ? 'SERVING' : 'USER_DISABLED' },
      version: () => description.republisher && { envVariables: description.republisher.environment },
    }),
  );
  return async (method, path, query, request) => {
    if (method === 'GET' && path === '/guarantees.json') return { status: 200, body: description };
    const [, kind] = /^\/deployment\/(.+)$/.exec(path) ?? [];
    if (kind === undefined) return undefined;
    if (method === 'POST' && kind === 'failures') {
      const expectedFormat = 'Expected: JSON with the strings consumer, messageId, code and error.';
      return failures.add(request)
        ? { status: 200, body: { done: kind } }
        : errorResponse(400, expectedFormat);
    }
    if (method === 'POST') {
      if (!actions.has(kind))
        return errorResponse(404, `Unknown action ${kind}. Expected: ${[...actions.keys()].join(', ')}.`);
      await actions.get(kind)?.();
      return { status: 200, body: { done: kind } };
    }
    if (!readers.has(kind)) return errorResponse(501, 'The local stack does not report this.');
    const name = new URLSearchParams(query).get('name') ?? '';
    const body = await readers.get(kind)?.(name);
    return body ? { status: 200, body } : errorResponse(404, `no ${kind} ${name}`);
  };
}

/** Returns the full names of a subscriber's subscriptions, or none if the project has no such subscriber. */
function subscriptionsOf(
  { project, app }: DeploymentPorts['description'],
  consumer: string,
): readonly string[] {
  const subscriber = app && Object.hasOwn(app.subscribers, consumer) ? app.subscribers[consumer] : undefined;
  return [subscriber?.subscription, subscriber?.returnSubscription].flatMap((id) =>
    id === undefined ? [] : [id.includes('/') ? id : `projects/${project}/subscriptions/${id}`],
  );
}

const errorResponse = (status: number, message: string) => ({ status, body: { error: { message } } });

/** Returns the Pub/Sub readers, or none if Pub/Sub runs on Google's emulator. */
function pubsubReaders({ looks: { pubsub }, samples }: DeploymentPorts): ResourceReaders {
  if (pubsub === undefined) return {};
  const topicOf = (name: string) => pubsub.topics().find(({ config }) => config.name === name);
  return {
    subscription(name) {
      const config = pubsub.subscriptions().find((each) => each.config.name === name)?.config;
      return config && toRestSubscription(config, topicOf(config.topic)?.config.messageRetentionDuration);
    },
    subscriptions: (name) => topicOf(name) && { subscriptions: topicOf(name)?.subscriptions },
    snapshots: (name) => ({ snapshots: pubsub.snapshots(name) }),
    backlog: (name) => ({ points: samples.of(name, 'backlog') }),
    oldest: (name) => ({ points: samples.of(name, 'oldest') }),
    acknowledged: (name) => ({ points: samples.of(name, 'acknowledged') }),
    retried: (name) => ({ points: samples.of(name, 'retried') }),
    // These metrics are empty, because the stack does not measure handling time or dispatch delay.
    handling: () => ({ points: [] }),
    lateness: () => ({ points: [] }),
  };
}

function programReaders({ description, looks: { tasks }, sweeps, now }: DeploymentPorts): ResourceReaders {
  const createTime = new Date().toISOString();
  return {
    queue(name) {
      const queue = tasks?.queues().find((each) => each.name === name);
      if (queue === undefined) return undefined;
      const { maxAttempts, maxRetryDurationMs } = queue.retry;
      return {
        state: queue.isPaused ? 'PAUSED' : 'RUNNING',
        retryConfig: { maxAttempts, maxRetryDuration: `${maxRetryDurationMs / 1_000}s` },
        stats: { tasksCount: queue.stats.pending + queue.stats.inFlight },
      };
    },
    job(name) {
      const lastSweep = sweeps.last(name.slice(name.lastIndexOf('/') + 1));
      return {
        state: sweeps.isPaused() ? 'PAUSED' : 'ENABLED',
        ...(lastSweep && {
          lastAttemptTime: new Date(now() - (performance.now() - lastSweep.at)).toISOString(),
          status: { code: lastSweep.hasFailed ? UNAVAILABLE : 0 },
        }),
      };
    },
    async service(name) {
      const matchingFunction = description.functions.find(({ service }) => service === name);
      if (matchingFunction === undefined) return undefined;
      const env = Object.entries(matchingFunction.environment).map(([variable, value]) => ({
        name: variable,
        value,
      }));
      const terminalCondition = (await isPortListening(Number(new URL(matchingFunction.url).port)))
        ? { state: 'CONDITION_SUCCEEDED' }
        : { state: 'CONDITION_FAILED', message: 'Its process is not listening.' };
      return { createTime, terminalCondition, template: { containers: [{ env }] } };
    },
  };
}

const UNAVAILABLE = 14;

const formatDuration = (duration: Duration | null | undefined): string | undefined =>
  duration ? `${Number(duration.seconds) + duration.nanos / 1e9}s` : undefined;

const toRestSubscription = (config: Subscription, topicRetention: Duration | null | undefined): object => ({
  ...config,
  // Google omits a field that is not set.
  deadLetterPolicy: config.deadLetterPolicy ?? undefined,
  messageRetentionDuration: formatDuration(config.messageRetentionDuration),
  topicMessageRetentionDuration: formatDuration(topicRetention),
  expirationPolicy: config.expirationPolicy
    ? { ttl: formatDuration(config.expirationPolicy.ttl) }
    : undefined,
  retryPolicy: {
    minimumBackoff: formatDuration(config.retryPolicy?.minimumBackoff),
    maximumBackoff: formatDuration(config.retryPolicy?.maximumBackoff),
  },
});
