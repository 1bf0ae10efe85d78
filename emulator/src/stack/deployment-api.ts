/**
 * Presents the toolkit to Desk as a deployment. `GET /deployment/KIND?name=NAME` responds in the format of Google's
 * admin APIs. These reads trigger no faults and do not keep a subscription alive.
 *
 * `POST /deployment/sweep:pause` and `/deployment/republisher:disable` simulate a paused Cloud Scheduler job and a
 * disabled App Engine service, so that you can rehearse those incidents. `:resume` and `:enable` undo them.
 * `POST /deployment/failures` records the error of a subscriber's delivery.
 */
import type { Duration, Subscription } from '../pubsub/wire.ts';
import { type Child, listens } from './child.ts';
import type { RestHandler } from '../edge/rest.ts';
import type { describeToolkit } from './description.ts';
import { handlerFailures } from './handler-failures.ts';
import type { Looks } from './looks.ts';
import type { Sweeping } from './sweeping.ts';
import type { Samples } from './traffic-samples.ts';

export type DeploymentPorts = Readonly<{
  description: ReturnType<typeof describeToolkit>;
  looks: Looks;
  now(): number;
  sweeps: Sweeping;
  republisher: Child | undefined;
  samples: Samples;
}>;

/** One reader per resource kind. A reader returns undefined if no resource has that name. */
type Readers = Readonly<Record<string, (name: string) => object | undefined>>;

export function deploymentApi(ports: DeploymentPorts): RestHandler {
  const { description, sweeps, republisher } = ports;
  let isServing = true;
  const serve = async (wanted: boolean): Promise<void> => {
    if (wanted === isServing) return;
    isServing = wanted;
    await (wanted ? republisher?.start() : republisher?.stop());
  };
  const switches = new Map<string, () => unknown>([
    ['sweep:pause', () => sweeps.setPaused(true)],
    ['sweep:resume', () => sweeps.setPaused(false)],
    ['republisher:disable', () => serve(false)],
    ['republisher:enable', () => serve(true)],
  ]);
  const failures = handlerFailures(ports.looks.pubsub);
  const readers = new Map<string, (name: string) => unknown>(
    Object.entries({
      ...ofPubsub(ports),
      ...ofPrograms(ports),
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
      const expected = 'Expected: JSON with the strings consumer, messageId, code and error.';
      return failures.add(request) ? { status: 200, body: { done: kind } } : refusal(400, expected);
    }
    if (method === 'POST') {
      if (!switches.has(kind))
        return refusal(404, `Unknown action ${kind}. Expected: ${[...switches.keys()].join(', ')}.`);
      await switches.get(kind)?.();
      return { status: 200, body: { done: kind } };
    }
    if (!readers.has(kind)) return refusal(501, 'The local stack does not report this.');
    const name = new URLSearchParams(query).get('name') ?? '';
    const body = await readers.get(kind)?.(name);
    return body ? { status: 200, body } : refusal(404, `no ${kind} ${name}`);
  };
}

/** Empty unless the consumer is one of the project's subscribers. */
function subscriptionsOf(
  { project, app }: DeploymentPorts['description'],
  consumer: string,
): readonly string[] {
  const subscriber = app && Object.hasOwn(app.subscribers, consumer) ? app.subscribers[consumer] : undefined;
  return [subscriber?.subscription, subscriber?.returnSubscription].flatMap((id) =>
    id === undefined ? [] : [id.includes('/') ? id : `projects/${project}/subscriptions/${id}`],
  );
}

const refusal = (status: number, message: string) => ({ status, body: { error: { message } } });

/** Returns the Pub/Sub readers, or none if Pub/Sub runs on Google's emulator. */
function ofPubsub({ looks: { pubsub }, samples }: DeploymentPorts): Readers {
  if (pubsub === undefined) return {};
  const topicOf = (name: string) => pubsub.topics().find(({ config }) => config.name === name);
  return {
    subscription(name) {
      const config = pubsub.subscriptions().find((each) => each.config.name === name)?.config;
      return config && restForm(config, topicOf(config.topic)?.config.messageRetentionDuration);
    },
    subscriptions: (name) => topicOf(name) && { subscriptions: topicOf(name)?.subscriptions },
    snapshots: (name) => ({ snapshots: pubsub.snapshots(name) }),
    backlog: (name) => ({ points: samples.of(name, 'backlog') }),
    oldest: (name) => ({ points: samples.of(name, 'oldest') }),
    acknowledged: (name) => ({ points: samples.of(name, 'acknowledged') }),
    retried: (name) => ({ points: samples.of(name, 'retried') }),
    // The stack does not time deliveries and tasks.
    handling: () => ({ points: [] }),
    lateness: () => ({ points: [] }),
  };
}

function ofPrograms({ description, looks: { tasks }, sweeps, now }: DeploymentPorts): Readers {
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
      const last = sweeps.last(name.slice(name.lastIndexOf('/') + 1));
      return {
        state: sweeps.isPaused() ? 'PAUSED' : 'ENABLED',
        ...(last && {
          lastAttemptTime: new Date(now() - (performance.now() - last.at)).toISOString(),
          status: { code: last.hasFailed ? UNAVAILABLE : 0 },
        }),
      };
    },
    async service(name) {
      const found = description.functions.find(({ service }) => service === name);
      if (found === undefined) return undefined;
      const env = Object.entries(found.environment).map(([variable, value]) => ({ name: variable, value }));
      const terminalCondition = (await listens(Number(new URL(found.url).port)))
        ? { state: 'CONDITION_SUCCEEDED' }
        : { state: 'CONDITION_FAILED', message: 'Its process is not listening.' };
      return { createTime, terminalCondition, template: { containers: [{ env }] } };
    },
  };
}

const UNAVAILABLE = 14;

const textOf = (duration: Duration | null | undefined): string | undefined =>
  duration ? `${Number(duration.seconds) + duration.nanos / 1e9}s` : undefined;

const restForm = (config: Subscription, topicRetention: Duration | null | undefined): object => ({
  ...config,
  messageRetentionDuration: textOf(config.messageRetentionDuration),
  topicMessageRetentionDuration: textOf(topicRetention),
  expirationPolicy: config.expirationPolicy ? { ttl: textOf(config.expirationPolicy.ttl) } : undefined,
  retryPolicy: {
    minimumBackoff: textOf(config.retryPolicy?.minimumBackoff),
    maximumBackoff: textOf(config.retryPolicy?.maximumBackoff),
  },
});
