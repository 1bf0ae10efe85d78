/**
 * Tests a complete upgrade: loads the saved local stack of release 65754f7, runs the `upgrade` command, and starts the
 * current functions.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { type SavedStack, startStack, startToolkit, until } from 'pubsub-guarantees-emulator';
import { MINUTE } from './format-1-scenario.ts';
import { readFixture } from './format-1-state.ts';
import { publish, pull, trafficAfter, upTo } from './format-1-traffic.ts';

const CLI = fileURLToPath(new URL('../../../../shared/src/cli.ts', import.meta.url));

/** Runs the command against the saved Firestore, while no function is running. */
async function upgraded(state: SavedStack): Promise<SavedStack> {
  const { version, now, firestore } = state;
  const stack = await startStack({ services: ['firestore'], state: { version, now, firestore } });
  try {
    const env = {
      FIRESTORE_EMULATOR_HOST: stack.addresses.firestore,
      GOOGLE_CLOUD_PROJECT: stack.addresses.project,
      METADATA_SERVER_DETECTION: 'none',
    };
    const command = ['--conditions=source', CLI, 'upgrade', 'fifo=fifo-in-sub', 'pipeline=pipeline-in-sub'];
    await promisify(execFile)(process.execPath, command, { env, timeout: MINUTE });
    return { ...state, ...stack.save() };
  } finally {
    await stack.close();
  }
}

function hasDrainedInputs({ pubsub }: SavedStack): boolean {
  const { subscriptions } = pubsub as { subscriptions: { name: string; unacknowledged?: unknown[] }[] };
  return subscriptions.every(
    ({ name, unacknowledged }) => !name.endsWith('-in-sub') || !unacknowledged?.length,
  );
}

test('after a kill and an upgrade, no message is lost, early or out of order', async (t) => {
  const { steps, state } = readFixture('stack.json') as { steps: number; state: SavedStack };
  const stack = await startToolkit({ state: await upgraded(state) });
  t.after(() => stack.close());
  await publish(
    stack,
    upTo(steps).map((n) => trafficAfter(n, steps)),
  );
  // Waits for all acks first. `advance` pauses the clock while a push is in progress, so a push that waits for a lease
  // to expire would never end.
  await until(() => hasDrainedInputs(stack.save()), 'the functions acknowledge every message', 200);
  for (const minutes of [2, 12]) await stack.clock.advance(minutes * MINUTE);

  assert.deepEqual(await pull(stack, 'dead-letters'), []);
  const topics = ['dedup-out', 'delay-out', 'fifo-out', 'pipeline-out'];
  const received = (await Promise.all(topics.map((topic) => pull(stack, topic)))).flat();
  const early = received.filter(
    ({ attributes, publishTime }) => Date.parse(publishTime) < Date.parse(attributes['notBefore'] ?? ''),
  );
  assert.deepEqual(early, []);

  // A function that is killed after a publish but before recording it publishes again, with the same dedupId.
  const copies = Map.groupBy(received, ({ attributes }) => attributes['dedupId']);
  const distinct = [...copies.values()].map(([first]) => first?.data ?? '');
  const numbersOf = (kind: string): number[] =>
    distinct.filter((data) => data.startsWith(`${kind} `)).map((data) => Number(data.split(' ')[1]));
  const sorted = (kind: string): number[] => numbersOf(kind).toSorted((a, b) => a - b);
  const everyThird = (from: number): number[] => upTo(steps).filter((n) => n % 3 === from);
  assert.deepEqual(sorted('once'), upTo(2 * steps));
  assert.deepEqual(sorted('delayed'), upTo(steps));
  assert.deepEqual(sorted('returning'), [1]);
  assert.deepEqual(sorted('replaced'), everyThird(1));
  assert.deepEqual(sorted('scheduled'), everyThird(2));
  assert.deepEqual(numbersOf('steady'), upTo(2 * steps));
  assert.deepEqual(numbersOf('gap'), upTo(steps));
  assert.deepEqual(numbersOf('piped'), upTo(2 * steps));

  // The first half of the messages was completely handled before the functions were killed, so all their duplicates
  // must be dropped.
  const settled = upTo(steps / 2).flatMap((n) => [`once ${n}`, `steady ${n}`]);
  assert.equal(received.filter(({ data }) => settled.includes(data)).length, settled.length);
});
