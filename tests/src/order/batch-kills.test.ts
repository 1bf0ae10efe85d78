/**
 * Kills forwarding processes just before or after they publish a batch. Uses Google's clients and the local servers.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { type Message, PubSub, type Subscription } from '@google-cloud/pubsub';
import { startFirestore, startPubsub, systemClock } from 'pubsub-guarantees-emulator';
import { end } from '../support/child-processes.ts';
import { fastClock } from '../support/fast-clock.ts';
import { byDepth } from '#shared/fixtures/depth.ts';
import type { ForwardingTask } from './forwarding-worker.ts';

process.env['METADATA_SERVER_DETECTION'] ??= 'none';

const KILLS = byDepth(2, 50);
/** The number of messages. It is large enough for every process to reach its second batch request. */
const COUNT = 150 * KILLS;
const MAX_BATCH = 50;
/** Shortens the ack deadline of 10 s to a little more than the lease. */
const SPEED = 4;
const TIMEOUT_MS = 60_000 * KILLS;

test(`a batching forwarder loses and reorders no message when it is killed ${KILLS} times`, {
  timeout: TIMEOUT_MS,
}, async (t) => {
  const clock = systemClock();
  const [firestore, pubsub] = await Promise.all([
    startFirestore({ clock }),
    startPubsub({ clock: fastClock(clock, SPEED) }),
  ]);
  const client = new PubSub({ projectId: 'demo-project', apiEndpoint: pubsub.address });
  const children: ChildProcess[] = [];
  let subscription: Subscription | undefined;
  t.after(async () => {
    await Promise.all(children.map(end));
    await subscription?.close();
    await client.close();
    await Promise.all([firestore.close(), pubsub.close()]);
  });
  const [[input], [output]] = await Promise.all([client.createTopic('source'), client.createTopic('target')]);
  await input.createSubscription('in-sub', { ackDeadlineSeconds: 10 });
  [subscription] = await output.createSubscription('out-sub', { enableMessageOrdering: true });
  const start = (dies: ForwardingTask['dies']): ChildProcess => {
    const task: ForwardingTask = {
      firestore: firestore.address,
      pubsub: pubsub.address,
      consumer: 'c',
      dies,
    };
    const child = fork(new URL('./forwarding-worker.ts', import.meta.url), [JSON.stringify(task)]);
    children.push(child);
    return child;
  };
  // The received messages are keyed by message ID, so that redeliveries by the output subscription are counted once.
  const received = new Map<string, Message['attributes']>();
  subscription.on('message', (message: Message) => {
    received.set(message.id, message.attributes);
    message.ack();
  });
  const numbers = Array.from({ length: COUNT }, (_, index) => String(index + 1));
  await Promise.all(
    numbers.map((sequence) => input.publishMessage({ attributes: { sequenceKey: 'k', sequence } })),
  );

  for (let kill = 0; kill < KILLS; kill += 1) {
    const [, signal] = (await once(start(kill % 2 === 0 ? 'after' : 'before'), 'exit', {
      signal: t.signal,
    })) as unknown[];
    assert.equal(signal, 'SIGKILL');
  }
  start('never');
  const bySequence = () => Map.groupBy(received.values(), ({ sequence }) => sequence);
  while (!bySequence().has(String(COUNT))) await pause(100, undefined, { signal: t.signal });

  assert.deepEqual([...bySequence().keys()], numbers, 'first publishes are complete and in order');
  for (const copies of bySequence().values()) {
    assert.equal(new Set(copies.map(({ dedupId }) => dedupId)).size, 1, 'a repeat has the same dedupId');
    assert.equal(
      new Set(copies.map(({ fencingToken }) => fencingToken)).size,
      copies.length,
      'and a new lease',
    );
  }
  const repeats = received.size - COUNT;
  t.diagnostic(`${COUNT} messages, ${repeats} repeats`);
  assert.ok(repeats >= 2 && repeats <= MAX_BATCH * KILLS, `${repeats} repeats`);
});
