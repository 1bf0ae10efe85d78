/**
 * Publishes the demo's events while one function is redeployed, and verifies the deliveries with the demo's checker.
 */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { systemClock } from 'pubsub-guarantees';
import { firestoreClaims } from 'pubsub-guarantees/dedup/firestore';
import { pubsubPublisher } from 'pubsub-guarantees/publish/pubsub';
import { check, type Report } from '../../../examples/src/demo/check.ts';
import type { DemoEvent } from '../../../examples/src/demo/event.ts';
import { readEvents } from '../../../examples/src/demo/event-file.ts';
import { DEAD_LETTERS, LANES } from '../../../examples/src/demo/lanes.ts';
import type { Arrival, Published } from '../../../examples/src/demo/observed.ts';
import { publishAll } from '../../../examples/src/demo/publishing.ts';
import { subscribe } from '../../../examples/src/demo/subscribing.ts';
import type { Clients } from './clients.ts';
import { MINUTE_MS, poll } from './poll.ts';

export type Traffic = Readonly<{ report: Report; arrivals: readonly Arrival[] }>;

const EVENTS = join(import.meta.dirname, '../../../examples/events.ndjson');
/**
 * The interval between events during the redeployment. It spreads them over eight minutes, because a deployment takes
 * minutes and the events would take only seconds.
 */
const SLOW_INTERVAL_MS = 3_000;
/** How long to wait for all messages. It is longer than a lease plus the subscriptions' longest backoff. */
const MAX_DELIVERY_MS = 15 * MINUTE_MS;
/** The wait for duplicates after the last message. */
const SETTLE_MS = 30_000;

export async function runTraffic(
  { pubsub, firestore }: Clients,
  redeploy: () => Promise<void>,
  signal: AbortSignal,
): Promise<Traffic> {
  await pubsub.createTopic(DEAD_LETTERS.topic);
  await pubsub.createSubscription(DEAD_LETTERS.topic, DEAD_LETTERS.subscription);
  for (const { target, subscription } of LANES) {
    await pubsub.createSubscription(target, subscription, { enableMessageOrdering: true });
  }
  const clock = systemClock();
  const store = firestoreClaims(firestore, { collection: 'demo-claims' });
  const ports = { client: pubsub, publisher: pubsubPublisher(pubsub), store, clock };
  // Uses Pub/Sub's publish time as the arrival time, because due times are on Pub/Sub's clock. If this machine's clock
  // were behind, messages would seem early.
  const subscribers = subscribe(ports, 'acceptance', ({ publishTime }) => publishTime.getTime());
  const published: Published[] = [];
  const publish = async (events: readonly DemoEvent[]): Promise<void> =>
    publishAll(
      events,
      () => pubsub,
      clock,
      (each) => published.push(each),
      signal,
    );
  const judge = (): Report =>
    check({ published, arrivals: subscribers.arrivals, deadLetters: subscribers.deadLetters });
  try {
    const events = await readEvents(EVENTS, clock.now());
    const half = Math.floor(events.length / 2);
    await publish(events.slice(0, half));
    const rest = events.slice(half).map((event) => ({ ...event, afterMs: 0 }));
    const redeployed = redeploy().then(() => true);
    // Holds back the last 20 events, so that they always go to the new instances.
    while (rest.length > 20 && !(await Promise.race([redeployed, sleep(SLOW_INTERVAL_MS, false)]))) {
      await publish(rest.splice(0, 1));
    }
    await redeployed;
    await publish(rest);
    // Ignores a timeout, because the final report lists the missing messages.
    await poll('the messages.', () => judge().total.lost === 0, { limitMs: MAX_DELIVERY_MS, signal }).catch(
      () => {},
    );
    await sleep(SETTLE_MS, undefined, { signal });
    return { report: judge(), arrivals: subscribers.arrivals };
  } finally {
    await subscribers.close();
  }
}
