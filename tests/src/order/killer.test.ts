/**
 * Tests messages whose handler always kills its process, with real processes and the local servers.
 *
 * A message is redelivered only after the lease has expired and a sweep has run, so no delivery sees the dead process's
 * lease. Attempts must still be counted. A message that kills its process must block its stream at the attempt limit.
 * No other message may block a stream, however many process-killing messages run concurrently.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, fork } from 'node:child_process';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { Firestore } from '@google-cloud/firestore';
import { PubSub } from '@google-cloud/pubsub';
import { startFirestore, startPubsub, systemClock as serverClock } from 'pubsub-guarantees-emulator';
import { systemClock } from '#shared/core/clock.ts';
import { end } from '../support/child-processes.ts';
import { fastClock } from '../support/fast-clock.ts';
import { firestoreStreams } from '#shared/order/firestore/index.ts';
import { orderedDelivery } from '#shared/order/in-order.ts';
import type { StreamDetails } from '#shared/order/admin.ts';
import { byDepth } from '#shared/fixtures/depth.ts';
import { CONSUMER, type KilledTask, KILLER, type StartedLine } from './killed-task.ts';

process.env['METADATA_SERVER_DETECTION'] ??= 'none';

/** The number of crashing streams, and also of healthy streams. Each crash needs a process start. */
const STREAMS = byDepth(1, 8);
const MESSAGES = 20;
const NUMBER = 7;
const MAX_ATTEMPTS = 3;
const SWEEP_EVERY_MS = 2_000;
/** Shortens the 10 s ack deadline to 5 s, which is longer than the 2 s lease plus the next sweep. */
const SPEED = 2;
/**
 * The test's time limit. A process runs the messages that crash it one at a time, and recovery from each crash needs a
 * lease expiry, a sweep and a process start.
 */
const LIMIT_MS = Math.max(240_000, STREAMS * 150_000);
const SUBSCRIPTION = 'projects/demo-project/subscriptions/orders';
const MODULE = new URL('./pubsub-killer.ts', import.meta.url);

for (const native of [false, true]) {
  const policy = native ? 'with a dead-letter policy of the subscription' : 'without a dead-letter policy';
  test(`P16, P16b: ${STREAMS} messages that kill their process block at the attempt limit, ${policy}`, async (t) => {
    const { starts, streams, deaths } = await runKillers(native);
    t.diagnostic(`${deaths} processes killed themselves`);
    assert.equal(streams.size, 2 * STREAMS);
    assert.deepEqual(blockedInnocents(streams), [], 'blocked, and not at fault');
    for (const [key, stream] of streams) {
      const numbers = starts.filter((line) => line.key === key).map(({ number }) => number);
      const firsts = [...new Set(numbers)];
      if (key.startsWith(KILLER)) {
        assert.deepEqual([stream?.status, stream?.last], ['blocked', NUMBER - 1], key);
        assert.equal(stream?.held, MESSAGES - NUMBER + 1, `${key} holds its poison and what follows it`);
        // A crash just before the stream is blocked also counts as an attempt.
        const attempts = stream?.attempts ?? 0;
        const isCounted = STREAMS === 1 ? attempts === MAX_ATTEMPTS : attempts >= MAX_ATTEMPTS;
        assert.ok(isCounted, `${attempts} attempts of ${key}`);
        // A crash counts as an attempt in every stream that the process had leased, even if another stream's message
        // caused the crash.
        const started = numbers.filter((number) => number === NUMBER).length;
        const fewest = STREAMS === 1 ? MAX_ATTEMPTS : 1;
        assert.ok(started >= fewest && started <= MAX_ATTEMPTS, `${started} starts of ${key}`);
        assert.deepEqual(firsts, upTo(NUMBER), `${key} ran in order`);
      } else {
        assert.deepEqual([stream?.status, stream?.last, stream?.held], ['idle', MESSAGES, 0], key);
        assert.deepEqual(firsts, upTo(MESSAGES), `${key} ran whole and in order`);
      }
    }
    // Each crash uses an attempt of the messages that were running, and only process-killing messages were running. So
    // the attempt limit bounds the number of crashes.
    assert.ok(deaths <= MAX_ATTEMPTS * STREAMS, `${deaths} deaths`);
  });
}

type Streams = ReadonlyMap<string, StreamDetails | undefined>;

const blockedInnocents = (streams: Streams): readonly string[] =>
  [...streams].flatMap(([key, stream]) => {
    const isAtFault = key.startsWith(KILLER) && stream?.last === NUMBER - 1;
    return stream?.status === 'blocked' && !isAtFault ? `${key}#${stream.last + 1}` : [];
  });

const upTo = (last: number): readonly number[] => Array.from({ length: last }, (_, index) => index + 1);

async function runKillers(native: boolean): Promise<
  Readonly<{
    starts: readonly StartedLine[];
    streams: Streams;
    deaths: number;
  }>
> {
  const directory = await mkdtemp(join(tmpdir(), 'killers-'));
  const file = join(directory, 'starts');
  const clock = serverClock();
  const [firestoreServer, pubsubServer] = await Promise.all([
    startFirestore({ clock }),
    startPubsub({ clock: fastClock(clock, SPEED) }),
  ]);
  const [host = '', port] = firestoreServer.address.split(':');
  const firestore = new Firestore({ projectId: 'demo-project', host, port: Number(port), ssl: false });
  const pubsub = new PubSub({ projectId: 'demo-project', apiEndpoint: pubsubServer.address });
  const task: KilledTask = {
    firestore: firestoreServer.address,
    pubsub: pubsubServer.address,
    subscription: SUBSCRIPTION,
    file,
    number: NUMBER,
    maxAttempts: MAX_ATTEMPTS,
    sweepEveryMs: SWEEP_EVERY_MS,
  };
  let deaths = 0;
  let isOver = false;
  const children = new Set<ChildProcess>();
  const start = (): void => {
    if (isOver) return;
    const child = fork(MODULE, [JSON.stringify(task)], {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    });
    children.add(child);
    child.once('exit', () => {
      children.delete(child);
      if (!isOver) deaths += 1;
      start();
    });
  };
  try {
    const [topic] = await pubsub.createTopic('orders');
    const [letters] = await pubsub.createTopic('native-dead-letters');
    const [lost] = await letters.createSubscription('native-dead-letters');
    await topic.createSubscription('orders', {
      ackDeadlineSeconds: 10,
      ...(native && { deadLetterPolicy: { deadLetterTopic: letters.name, maxDeliveryAttempts: 20 } }),
    });
    const keys = upTo(STREAMS).flatMap((each) => [`${KILLER}-${each}`, `other-${each}`]);
    for (const number of upTo(MESSAGES)) {
      const data = Buffer.from(`{"number":${number}}`);
      await Promise.all(
        keys.map((sequenceKey) =>
          topic.publishMessage({ data, attributes: { sequenceKey, sequence: String(number) } }),
        ),
      );
    }
    start();
    start();
    const inspector = orderedDelivery(firestoreStreams(firestore), { clock: systemClock() });
    const look = async (): Promise<Streams> => {
      const name = { consumer: CONSUMER, source: SUBSCRIPTION };
      const found = keys.map(async (key) => [key, await inspector.inspect({ ...name, key })] as const);
      return new Map(await Promise.all(found));
    };
    const isAtEnd = (key: string, stream: StreamDetails | undefined): boolean =>
      key.startsWith(KILLER)
        ? stream?.status === 'blocked' && stream.held === MESSAGES - NUMBER + 1
        : stream?.status === 'idle' && stream.last === MESSAGES;
    let streams = await look();
    for (const until = performance.now() + LIMIT_MS; performance.now() < until; await pause(500)) {
      streams = await look();
      const isEnd = [...streams].every(([key, stream]) => isAtEnd(key, stream));
      const { outstanding, backlog } = pubsubServer.stats();
      // Also waits for the subscription to be empty. The last acks are sent after the last commit, and Pub/Sub
      // redelivers a crashed process's outstanding messages.
      if ((isEnd && outstanding + backlog === 0) || blockedInnocents(streams).length > 0) break;
    }
    isOver = true;
    await Promise.all([...children].map(end));
    if (blockedInnocents(streams).length === 0)
      assert.equal(pubsubServer.stats().backlog, 0, 'nothing waits, here or among the native dead letters');
    await lost.delete();
    const lines = (await readFile(file, 'utf8')).trim().split('\n');
    return { starts: lines.map((line) => JSON.parse(line) as StartedLine), streams, deaths };
  } finally {
    isOver = true;
    await Promise.all([...children].map(end));
    await pubsub.close();
    await firestore.terminate();
    await Promise.all([firestoreServer.close(), pubsubServer.close()]);
    await rm(directory, { recursive: true, force: true });
  }
}
