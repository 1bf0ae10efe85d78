/**
 * The shared setup of the participant processes: clients, the inbox, dead-lettering and shutdown on SIGTERM.
 *
 * A step's writes, its record and its reply commit together. If the process dies after the commit, the reply stays in
 * the outbox. The `saga` function's sweep publishes it, because both use the same collection prefix.
 */
import { Firestore, type Transaction } from '@google-cloud/firestore';
import { PubSub } from '@google-cloud/pubsub';
import { compose, type Publisher, silent } from 'pubsub-guarantees';
import { deadLettering } from 'pubsub-guarantees/dead-letters';
import { inbox } from 'pubsub-guarantees/dedup';
import { firestoreInbox } from 'pubsub-guarantees/dedup/firestore';
import { pubsubPublisher } from 'pubsub-guarantees/publish/pubsub';
import { receive } from 'pubsub-guarantees/receive/pubsub';
import { participant, type ParticipantStep } from 'pubsub-guarantees/sagas';
import { firestoreStepRecords } from 'pubsub-guarantees/sagas/firestore';
import { type Effects, effectsIn } from './effects.ts';
import { type ParticipantName, sagaTopic, subscriptionOf } from './topology.ts';

export type Steps = Readonly<Record<string, ParticipantStep<Transaction>>>;

export type ServeOptions = Readonly<{
  /** Wraps the publisher of the replies, to simulate lost replies. Default: the unchanged publisher. */
  replies?(publisher: Publisher): Publisher;
}>;

/** Serves until SIGTERM, and sends `ready` to the parent process. */
export async function serve(
  name: ParticipantName,
  steps: (firestore: Firestore, effects: Effects) => Steps,
  { replies = (publisher) => publisher }: ServeOptions = {},
): Promise<void> {
  // Otherwise Google's clients search for a metadata server and warn that there is none.
  process.env['METADATA_SERVER_DETECTION'] ??= 'none';
  const projectId = process.env['GOOGLE_CLOUD_PROJECT'] ?? 'demo-project';
  const pubsub = new PubSub({ projectId });
  const firestore = new Firestore({ projectId });
  const publisher = pubsubPublisher(pubsub);
  const effects = effectsIn(process.env['FOOD_EFFECTS'], firestore);
  const step = participant(firestoreStepRecords(firestore), {
    replyTo: [sagaTopic(projectId)],
    steps: steps(firestore, effects),
  });
  // The lease is short, so that a killed process's messages are retried soon.
  const once = inbox(firestoreInbox(firestore), {
    publisher: replies(publisher),
    lease: '5s',
    projectId,
  });
  const handler = compose(once(step), [deadLettering(publisher, 'dead-letters')]);
  const receiver = receive(pubsub.subscription(subscriptionOf(name)), handler, {
    consumer: name,
    // The example's deliberate failures would flood the log.
    ...(process.env['FOOD_LOG'] === undefined && { log: silent }),
  });
  process.once('SIGTERM', () => {
    void (async () => {
      await receiver.close();
      await publisher.close();
      await pubsub.close();
      await firestore.terminate();
      process.exit();
    })();
  });
  // Exit with the parent process, because nothing else would restart or stop this process.
  process.once('disconnect', () => process.exit());
  process.send?.('ready');
}
