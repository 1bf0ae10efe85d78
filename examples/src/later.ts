/* oxlint-disable no-console -- an example shows what it does */
/**
 * Delay example: sends two reminders through the function and the republisher, one after two seconds and one at a fixed
 * time.
 *
 * The publisher requests the delay with attributes. In other languages, set `delay` in seconds, or `deliverAt`. The
 * subscriber of `delay-out` needs no middleware. Run it while `npm start` is running, with the environment variable
 * that it prints:
 *
 *   PUBSUB_EMULATOR_HOST=… npm exec -- node --conditions=source examples/src/later.ts
 */
import { randomUUID } from 'node:crypto';
import { PubSub } from '@google-cloud/pubsub';
import { outgoing } from 'pubsub-guarantees';
import { pubsubPublisher } from 'pubsub-guarantees/publish/pubsub';
import { receive } from 'pubsub-guarantees/receive/pubsub';
import { remind } from './handlers.ts';
import { localProject, localTime } from './local-stack.ts';

const projectId = await localProject('PUBSUB_EMULATOR_HOST');
const pubsub = new PubSub({ projectId });
const run = randomUUID();
const [subscription] = await pubsub.topic('delay-out').createSubscription(`example-later-${run}`);

// The topic may be shared, so the subscriber ignores messages from other runs.
const due = new Map<string, number>();
const finished = Promise.withResolvers<void>();
const handler = remind({
  async send(key, text) {
    const dueAtMs = due.get(key);
    if (dueAtMs === undefined) return;
    console.log(`${text}: ${(await localTime()) >= dueAtMs ? 'not early' : 'EARLY'}`);
    due.delete(key);
    if (due.size === 0) finished.resolve();
  },
});

// A delay counts from the server's publish time, so a due time computed before the publish is a lower bound.
const publisher = pubsubPublisher(pubsub);
const nowMs = await localTime();
const at = new Date(nowMs + 3_000);
due.set(`${run}-1`, nowMs + 2_000).set(`${run}-2`, at.getTime());
const receiver = receive(subscription, handler, { consumer: 'example-reminders' });
await publisher.publish(outgoing('delay-in', { data: 'in two seconds', delay: '2s', dedupId: `${run}-1` }));
await publisher.publish(outgoing('delay-in', { data: 'at a time', deliverAt: at, dedupId: `${run}-2` }));

await finished.promise;
await receiver.close();
await publisher.close();
await subscription.delete();
await pubsub.close();
