/**
 * Generates and runs random sequences of Pub/Sub calls. Ack deadlines are ten minutes, and each receive step takes all
 * available messages, so no response depends on a server's speed.
 *
 * Filters and retry policies are left to the conformance cases, because Google's emulator ignores filters and waits in
 * real time for retries.
 */
import { setTimeout as wait } from 'node:timers/promises';
import fc from 'fast-check';
import type { GrpcClient } from '../../../../emulator/src/edge/grpc-call.ts';
import type { ReceivedMessage, Subscription } from '../../../../emulator/src/pubsub/wire.ts';
import type { Session } from './compare.ts';

const topic = fc.constantFrom('one', 'one', 'one', 'two');
const sub = fc.constantFrom('first', 'first', 'first', 'first', 'second');
const sometimes = fc.constantFrom(false, false, true);
const kind = <const Kind extends string>(...kinds: Kind[]) => fc.constantFrom(...kinds);

const subscribe = fc.record({
  do: kind('subscribe'),
  sub,
  topic,
  ordered: sometimes,
  exactlyOnce: sometimes,
  retains: fc.boolean(),
  deadLetters: sometimes,
});
const publish = fc.record({
  do: kind('publish'),
  topic,
  key: kind('', 'a', 'b'),
  count: fc.integer({ min: 1, max: 3 }),
});
const step = fc.oneof(
  { weight: 1, arbitrary: fc.record({ do: kind('createTopic', 'deleteTopic', 'list'), topic }) },
  { weight: 2, arbitrary: subscribe },
  { weight: 1, arbitrary: fc.record({ do: kind('unsubscribe', 'describe'), sub }) },
  { weight: 5, arbitrary: publish },
  { weight: 7, arbitrary: fc.record({ do: kind('pull', 'pull', 'pull', 'streamAndClose'), sub }) },
  {
    weight: 6,
    arbitrary: fc.record({
      do: kind('ack', 'ack', 'nack', 'nack', 'extend'),
      sub,
      which: kind('all', 'all', 'first', 'last'),
    }),
  },
  { weight: 3, arbitrary: fc.record({ do: kind('snapshot', 'seekSnapshot', 'seekStart', 'seekEnd'), sub }) },
);

export type PubsubStep = typeof step extends fc.Arbitrary<infer Step> ? Step : never;

export const pubsubPrograms: fc.Arbitrary<readonly PubsubStep[]> = fc
  .tuple(subscribe, subscribe, publish, fc.array(step, { minLength: 4, maxLength: 12 }))
  .map(([first, second, published, steps]) => [
    { do: 'createTopic', topic: 'one' },
    { do: 'createTopic', topic: 'two' },
    { ...first, sub: 'first', topic: 'one' },
    { ...second, sub: 'second' },
    published,
    { do: 'pull', sub: 'first' },
    ...steps,
    { do: 'pull', sub: 'first' },
  ]);

type Pulled = Readonly<{ receivedMessages: readonly ReceivedMessage[] }>;

const DEADLINE_SECONDS = 600;
/**
 * How long a StreamingPull stays open. Google's emulator sends messages to a stream every 50 ms. Any remaining messages
 * are then fetched with Pull.
 */
const STREAM_MS = 80;

export function pubsubSession(
  { call, stream }: GrpcClient,
  project: string,
  now: () => number,
): Session<PubsubStep> {
  const topicName = (id: string): string => `projects/${project}/topics/${id}`;
  const snapshot = `projects/${project}/snapshots/kept`;
  const startMs = now() - 60_000;
  /** For each subscription, the latest ack ID of each message that was received but not yet acked or nacked. */
  const held = { first: new Map<number, string>(), second: new Map<number, string>() };
  let published = 0;
  const run = async (method: string, request: object): Promise<string> =>
    call(method, request).then(() => 'OK');

  async function receive(subscription: string, streams: boolean): Promise<readonly ReceivedMessage[]> {
    const answers: Pulled[] = [];
    if (streams) {
      const open = stream('StreamingPull');
      open.write({ subscription, streamAckDeadlineSeconds: DEADLINE_SECONDS });
      const [got] = await Promise.all([open.toArray(), wait(STREAM_MS).then(() => open.end())]);
      answers.push(...(got as Pulled[]));
    }
    do
      answers.push(
        (await call('Pull', { subscription, maxMessages: 100, returnImmediately: true })) as Pulled,
      );
    while (answers.at(-1)?.receivedMessages.length);
    return answers.flatMap(({ receivedMessages }) => receivedMessages);
  }

  return async (step) => {
    const subscription = 'sub' in step ? `projects/${project}/subscriptions/${step.sub}` : '';
    switch (step.do) {
      case 'createTopic':
        return run('CreateTopic', { name: topicName(step.topic) });
      case 'deleteTopic':
        return run('DeleteTopic', { topic: topicName(step.topic) });
      case 'list': {
        const listed = await call('ListTopicSubscriptions', { topic: topicName(step.topic) });
        return (listed as { subscriptions: string[] }).subscriptions.toSorted();
      }
      case 'subscribe':
        return run('CreateSubscription', {
          name: subscription,
          topic: topicName(step.topic),
          ackDeadlineSeconds: DEADLINE_SECONDS,
          enableMessageOrdering: step.ordered,
          enableExactlyOnceDelivery: step.exactlyOnce,
          retainAckedMessages: step.retains,
          deadLetterPolicy: step.deadLetters
            ? { deadLetterTopic: topicName('two'), maxDeliveryAttempts: 5 }
            : null,
        });
      case 'unsubscribe':
        held[step.sub].clear();
        return run('DeleteSubscription', { subscription });
      case 'describe': {
        const found = (await call('GetSubscription', { subscription })) as Subscription;
        return [found.topic, found.pushConfig, found.deadLetterPolicy, found.messageRetentionDuration];
      }
      case 'publish': {
        const message = () => ({ data: Buffer.from(String(++published)), orderingKey: step.key });
        return run('Publish', {
          topic: topicName(step.topic),
          messages: Array.from({ length: step.count }, message),
        });
      }
      case 'pull':
      case 'streamAndClose': {
        const received = await receive(subscription, step.do === 'streamAndClose');
        for (const { message, ackId } of received) held[step.sub].set(Number(message.data), ackId);
        return received
          .map(({ message, deliveryAttempt }) => ({
            n: Number(message.data),
            key: message.orderingKey,
            deliveryAttempt,
          }))
          .sort((a, b) => a.n - b.n);
      }
      case 'ack':
      case 'nack':
      case 'extend': {
        const all = [...held[step.sub]].sort(([a], [b]) => a - b);
        const chosen = { all, first: all.slice(0, 1), last: all.slice(-1) }[step.which];
        if (step.do !== 'extend') for (const [n] of chosen) held[step.sub].delete(n);
        const request = { subscription, ackIds: chosen.map(([, ackId]) => ackId) };
        if (step.do === 'ack') return run('Acknowledge', request);
        return run('ModifyAckDeadline', {
          ...request,
          ackDeadlineSeconds: step.do === 'nack' ? 0 : DEADLINE_SECONDS,
        });
      }
      case 'snapshot':
        return run('CreateSnapshot', { name: snapshot, subscription });
      case 'seekSnapshot':
        return run('Seek', { subscription, snapshot });
      case 'seekStart':
      case 'seekEnd': {
        const ms = step.do === 'seekStart' ? startMs : now() + 60_000;
        return run('Seek', { subscription, time: { seconds: Math.floor(ms / 1_000) } });
      }
    }
  };
}
