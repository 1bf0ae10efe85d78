/**
 * Finds the dead letters that wait in Pub/Sub. Desk's records have only those that a worker has stored, and `deploy`
 * adds that worker only if the config file sets `desk`. Metrics are the only way to see a subscription's messages
 * without leasing them.
 */
import { type Deployment, idOf } from '../core/deployment.ts';
import type { DescribedFunction, Description } from '../core/description.ts';
import { rangeOf } from '../core/records.ts';
import { readCurrentValue } from '../core/traffic.ts';
import { DEAD_LETTER_STATES, type DeadLetter } from '../dead-letters/dead-letter.ts';

type DeadLetterSource = Readonly<{ topic: string; subscription: string | undefined }>;

export type UnstoredDeadLetters = Readonly<{
  /** The worker's subscription if there is one, because the described subscription then only keeps a copy. */
  subscription: string;
  /** `possible`: the topic has another subscription, but nothing shows that `keepDeadLetters` reads it. */
  worker: 'present' | 'possible' | 'absent';
  /** Undefined without a recent sample. */
  areWaiting: boolean | undefined;
}>;

/** A healthy worker stores a dead letter within seconds. */
const MAX_STORE_SECONDS = 60;
/** A message is older than its sample says, by at most this. */
const SAMPLE_LAG_MS = 10 * 60_000;

/** A delayed message that is rejected when it is due goes to the republisher's topic, which all consumers share. */
export function deadLetterSourcesOf(
  { project, republisher }: Description,
  { deadLetterTopic, deadLetterSubscription, delays }: DescribedFunction,
): readonly DeadLetterSource[] {
  const ownSource = { topic: deadLetterTopic, subscription: deadLetterSubscription };
  const id = idOf(republisher?.environment['DEAD_LETTER_TOPIC'] ?? '');
  // Unlike a consumer's names, this one is not validated when the description is parsed.
  if (delays === undefined || !/^[\w.-]+$/.test(id) || id === idOf(deadLetterTopic)) return [ownSource];
  return [
    ownSource,
    { topic: `projects/${project}/topics/${id}`, subscription: `projects/${project}/subscriptions/${id}` },
  ];
}

/** Returns undefined if the topic has no known subscription. */
export async function readUnstoredDeadLetters(
  deployment: Deployment,
  { topic, subscription }: DeadLetterSource,
): Promise<UnstoredDeadLetters | undefined> {
  const { subscriptions = [] } = (await deployment.cloud.read('subscriptions', topic)) ?? {};
  const deployedWorker = subscriptions.find((name) => idOf(name) === `${idOf(topic)}-store`);
  if (deployedWorker !== undefined) return readWorker(deployment, [deployedWorker]);
  const others = subscriptions.filter((name) => name !== subscription);
  if (subscription === undefined || (others.length > 0 && !subscriptions.includes(subscription)))
    return readWorker(deployment, others);
  const seconds = await readCurrentValue(deployment, { source: subscription }, 'oldest');
  const areWaiting = seconds === undefined ? undefined : seconds > 0;
  if (others.length === 0) return { subscription, worker: 'absent', areWaiting };
  // A team can run `keepDeadLetters` on a subscription of any name. Only its records tell it from another reader.
  if (seconds && (await hasStoredSince(deployment, topic, deployment.clock.now() - seconds * 1_000)))
    return readWorker(deployment, others);
  return { subscription, worker: 'possible', areWaiting };
}

/** One of the `candidates` is the worker's subscription, so it is known to be behind only if all of them are. */
async function readWorker(
  deployment: Deployment,
  candidates: readonly string[],
): Promise<UnstoredDeadLetters | undefined> {
  const samples = await Promise.all(
    candidates.map(async (source) => ({
      subscription: source,
      seconds: await readCurrentValue(deployment, { source }, 'oldest'),
    })),
  );
  const [promptest] = samples.toSorted((a, b) => (a.seconds ?? 0) - (b.seconds ?? 0));
  if (promptest === undefined) return undefined;
  const { subscription, seconds } = promptest;
  return {
    subscription,
    worker: 'present',
    areWaiting: seconds === undefined ? undefined : seconds > MAX_STORE_SECONDS,
  };
}

async function hasStoredSince(
  { records, description }: Deployment,
  topic: string,
  sinceMs: number,
): Promise<boolean> {
  const from = new Date(sinceMs - SAMPLE_LAG_MS).toISOString();
  const otherConsumers = description.functions
    .filter((each) => deadLetterSourcesOf(description, each).every((source) => source.topic !== topic))
    .map(({ consumer }) => consumer);
  for (const state of DEAD_LETTER_STATES) {
    const query = { ...rangeOf('byTime', `${state}/`, { from }), limit: 200 };
    const { items = [] } = (await records?.list<DeadLetter>('dead-letters', query)) ?? {};
    // A cancellation stores its messages without a worker.
    if (
      items.some(
        ({ value }) => value.reason !== 'DELAY_CANCELLED' && !otherConsumers.includes(value.consumer),
      )
    )
      return true;
  }
  return false;
}

export const pullCommandFor = (subscription: string): string =>
  `gcloud pubsub subscriptions pull ${subscription} --limit=10`;
