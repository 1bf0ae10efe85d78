/**
 * On a healthy store, congestion control must not add, remove or delay a call, although busy streams have conflicts.
 * This compares 20 modeled instances of a function with those of 0.14.0. It needs the Git history.
 */
import assert from 'node:assert/strict';
import { cpSync, mkdirSync, symlinkSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { randomFrom } from '../../../shared/src/testing/engine/random.ts';
import { commitOf } from '../../../tests/src/support/release-table.ts';
import { checkOutRelease } from '../../../tests/src/support/releases.ts';
import { deployConsumer } from './consumer.ts';
import type * as Deployment from './deployment.ts';
import { limitedStore, type StoreCall } from './limited-store.ts';
import { fullScale } from './scale.ts';
import { steppedClock } from './stepped-clock.ts';
import { inStreams } from './workloads.ts';

const THIS_TREE = resolve(import.meta.dirname, '../../..');
const RELEASED = checkOutRelease(commitOf('0.14.0'), ['.']);
// The copied model imports the release's functions, and the link makes those import the release's library.
cpSync(import.meta.dirname, join(RELEASED, 'bench/src/overload'), { recursive: true });
mkdirSync(join(RELEASED, 'node_modules'));
symlinkSync(join(RELEASED, 'shared'), join(RELEASED, 'node_modules/pubsub-guarantees'), 'junction');

const MESSAGES = 600;
const STREAMS = 20;
const TRAFFIC_MS = 3_000;
/** Pub/Sub does not keep the order of messages without an ordering key. */
const JITTER_MS = 200;
const SECONDS = 90;

/** Returns the time, size and result of each store call, and the time at which each message was forwarded. */
async function recordCalls(root: string, name: 'fifo' | 'pipeline') {
  const url = pathToFileURL(join(root, 'bench/src/overload/deployment.ts'));
  const { deployReadyMade } = (await import(url.href)) as typeof Deployment;
  const clock = steppedClock();
  const random = randomFrom(1);
  const scale = fullScale(random);
  const healthyStore = limitedStore(clock, random, { callsPerSecond: Infinity, whenBusy: 'queues' }, scale);
  const calls: { atMs: number; documents: number; isRejected: boolean }[] = [];
  const store: StoreCall = (apply, documents = 1) => {
    const call = { atMs: clock.monotonic(), documents, isRejected: false };
    calls.push(call);
    const reply = healthyStore(apply, documents);
    reply.catch(() => (call.isRejected = true));
    return reply;
  };
  const { send, forwardedAtSecond } = await deployConsumer(
    (services) => deployReadyMade(name, services),
    inStreams(STREAMS),
    { clock, store, scale },
  );
  for (let index = 0; index < MESSAGES; index += 1)
    send((index * TRAFFIC_MS) / MESSAGES + random.upTo(JITTER_MS));
  for (let second = 0; second < SECONDS; second += 1) await clock.advanceOneSecond();
  return { calls, forwardedAtSecond };
}

for (const name of ['fifo', 'pipeline'] as const) {
  test(`${name} makes the same calls to a healthy store as in 0.14.0, at the same times`, async () => {
    const current = await recordCalls(THIS_TREE, name);
    assert.equal(current.forwardedAtSecond.size, MESSAGES);
    assert.ok(
      current.calls.some(({ isRejected }) => isRejected),
      'the instances must compete for a stream',
    );
    const released = await recordCalls(RELEASED, name);
    // A diff of thousands of calls would take minutes.
    for (const [index, call] of current.calls.entries()) assert.deepEqual(call, released.calls[index]);
    assert.equal(current.calls.length, released.calls.length);
    assert.deepEqual(current.forwardedAtSecond, released.forwardedAtSecond);
  });
}
