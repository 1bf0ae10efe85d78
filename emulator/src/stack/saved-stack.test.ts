import assert from 'node:assert/strict';
import { test } from 'node:test';
import { movableClock } from '../time/movable-clock.ts';
import { type StatefulServer, parseSavedStack, prepareServers, captureServers } from './saved-stack.ts';

/** A fake server that accepts any state without a `bad` field. */
function holder(name: string): StatefulServer & { held: object; changes: number } {
  const own = {
    held: { is: `${name} at first` } as object,
    changes: 0,
    capture: () => own.held,
    *prepare(saved: unknown) {
      yield;
      if (typeof saved === 'object' && saved !== null && 'bad' in saved)
        throw new Error('bad is true. Expected: false.');
      return () => {
        own.changes += 1;
        own.held = saved as object;
      };
    },
  };
  return own;
}

const clockOf = () => movableClock(async () => undefined);

test("a load replaces every service's state and moves the clock forward to the saved time", async () => {
  const [pubsub, tasks, clock] = [holder('pubsub'), holder('tasks'), clockOf()];
  const holders = { pubsub, tasks };
  const empty = captureServers(holders, clock.now());
  const now = clock.now() + 86_400_000;
  pubsub.held = tasks.held = { is: 'changed' };
  const saved = parseSavedStack({ version: 1, now, pubsub: { is: 'loaded' } }, holders);
  const apply = await prepareServers(holders, clock, { ...empty, ...saved });
  assert.equal(pubsub.changes, 0);
  await apply();
  assert.deepEqual([pubsub.held, tasks.held], [{ is: 'loaded' }, { is: 'tasks at first' }]);
  assert.ok(clock.now() >= now);
  await (await prepareServers(holders, clock, empty))();
  assert.deepEqual([pubsub.held, tasks.held], [empty.pubsub, empty.tasks]);
  assert.ok(clock.now() >= now, 'never back');
  clock.close();
});

test('loading a saved state changes no service if one service rejects its data', async () => {
  const [pubsub, firestore, clock] = [holder('pubsub'), holder('firestore'), clockOf()];
  const holders = { pubsub, firestore };
  const before = captureServers(holders, 0);
  const saved = {
    version: 1,
    now: clock.now() + 86_400_000,
    pubsub: { is: 'other' },
    firestore: { bad: true },
  } as const;
  await assert.rejects(
    prepareServers(holders, clock, saved),
    /^Error: firestore: bad is true\. Expected: false\.$/,
  );
  assert.deepEqual(captureServers(holders, 0), before);
  assert.equal(pubsub.changes, 0, 'not even for a moment');
  assert.ok(clock.now() < saved.now);
  clock.close();
});

const REFUSED: readonly (readonly [saved: unknown, says: RegExp])[] = [
  [undefined, /^The saved state is undefined\. Expected: an object/],
  [[], /^The saved state is \[\]\. Expected: an object/],
  [{ version: 2, now: 0 }, /^version is 2\. Expected: 1\.$/],
  [{ version: 1 }, /^now is undefined\. Expected: milliseconds/],
  [{ version: 1, now: '2030' }, /^now is "2030"\. Expected: milliseconds/],
  [{ version: 1, now: 1e300 }, /^now is 1e\+300\. Expected: milliseconds/],
  [
    { version: 1, now: 8.64e15 },
    /^now is 8640000000000000\. Expected: milliseconds .*, before the year 9999\.$/,
  ],
  [{ version: 1, now: 0, functions: { dedup: 5 } }, /^functions\.dedup is 5\. Expected: a string\.$/],
  [
    { version: 1, now: 0, bogus: {} },
    /^bogus is an unknown field\. Expected: version, now, pubsub, firestore, tasks/,
  ],
  [{ version: 1, now: 0, pubsub: 5 }, /^pubsub is 5\. Expected: an object\.$/],
  [
    { version: 1, now: 0, tasks: {} },
    /^tasks contains Cloud Tasks data, but this stack does not run that service\.$/,
  ],
];

for (const [saved, says] of REFUSED) {
  test(`parseSaved rejects ${JSON.stringify(saved)} with a one-line error`, () => {
    assert.throws(() => parseSavedStack(saved, { pubsub: holder('pubsub') }), { message: says });
  });
}
