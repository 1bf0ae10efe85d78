import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '../../core/clock.ts';
import { storeUnavailable, TransientError } from '../../core/errors.ts';
import { virtualClock } from '../../testing/virtual-clock.ts';
import { updateStreamAtomically, type StreamDecision, type DecisionInput } from './update-stream.ts';
import { memoryStreams } from '../memory.ts';
import type { StreamStore } from './stream-store.ts';
import { heldAs, made, patchOf } from '../../fixtures/stream-samples.ts';

const counting = ({ state }: DecisionInput): StreamDecision<number> => ({
  result: state.attempts + 1,
  fields: { attempts: state.attempts + 1 },
});

function setUp() {
  const clock = virtualClock();
  const store = memoryStreams({ clock });
  let ids = 0;
  return { store, clock, newId: () => `id ${(ids += 1)}` };
}

test('updateStreamAtomically does not create a stream that has received no message', async () => {
  const ports = setUp();
  const ref = { consumer: 'c', source: 's', key: 'unknown' };
  assert.equal(await updateStreamAtomically(ports, ref, counting), undefined);
  assert.equal(ports.store.stateOf(ref), undefined);
});

test('updateStreamAtomically passes the first held message to its callback and commits the result', async () => {
  const ports = setUp();
  const ref = await made(ports.store, { last: 3 }, [5, 7]);
  const result = await updateStreamAtomically(ports, ref, ({ state, first }) => ({
    result: [state.last, first?.number],
    fields: { last: 5, held: 1 },
    remove: [5],
  }));
  assert.deepEqual([result, ports.store.heldNumbers(ref)], [[3, 5], [7]]);
  const { version } = await ports.store.read(ref);
  assert.equal(await updateStreamAtomically(ports, ref, () => ({ result: 'nothing' })), 'nothing');
  assert.equal((await ports.store.read(ref)).version, version);
});

test('updateStreamAtomically retries after a write conflict and uses a transaction after three conflicts', async () => {
  const { store, clock, newId } = setUp();
  const ref = await made(store);
  let refusals = 0;
  const crowded: StreamStore = {
    ...store,
    async commit(to, seen, change) {
      // Another process always commits first.
      const { version, state } = await store.read(to);
      if (state !== undefined)
        await store.commit(to, { version, state }, { patch: patchOf({ suspectsTo: 1 }) });
      refusals += 1;
      return store.commit(to, seen, change);
    },
  };
  assert.equal(
    await updateStreamAtomically({ store: { ...store, ...crowded }, clock, newId }, ref, counting),
    1,
  );
  assert.deepEqual([refusals, store.stateOf(ref)?.attempts], [3, 1]);
});

test('W11: updateStreamAtomically does not repeat an applied commit whose response was lost', async () => {
  for (const covered of [false, true]) {
    const { store, clock, newId } = setUp();
    const ref = await made(store, { last: 1 }, [4]);
    let lost = 0;
    const losing: StreamStore = {
      ...store,
      async commit(to, seen, change) {
        await store.commit(to, seen, change);
        lost += 1;
        if (covered) {
          const { version, state } = await store.read(to);
          if (state !== undefined) await store.commit(to, { version, state }, { patch: patchOf({}) });
        }
        throw storeUnavailable('the reply was lost');
      },
    };
    const decide = ({ state }: DecisionInput): StreamDecision<string> =>
      state.last === 4
        ? { result: 'done before' }
        : { result: 'done', fields: { last: 4, held: 0 }, remove: [4] };
    const result = await updateStreamAtomically(
      { store: { ...store, ...losing }, clock, newId },
      ref,
      decide,
    );
    assert.deepEqual([result, lost], [covered ? 'done before' : 'done', 1]);
    assert.deepEqual([store.stateOf(ref)?.last, store.heldNumbers(ref)], [4, []]);
  }
});

test('updateStreamAtomically does not retry an unreadable stream, and gives up during a store outage', async () => {
  const { store, clock, newId } = setUp();
  const ref = await made(store);
  let [reads, commits] = [0, 0];
  const unreadable: StreamStore = {
    ...store,
    async read() {
      reads += 1;
      throw new TransientError('UNREADABLE_STATE', 'a later version');
    },
  };
  const ports = { store: { ...store, ...unreadable }, clock, newId };
  await assert.rejects(updateStreamAtomically(ports, ref, counting), { code: 'UNREADABLE_STATE' });
  assert.equal(reads, 1);
  const silent = async (): Promise<never> => {
    commits += 1;
    throw storeUnavailable('no answer');
  };
  const down = { store: { ...store, commit: silent, transact: silent }, clock, newId };
  await assert.rejects(updateStreamAtomically(down, ref, counting), { code: 'STORE_UNAVAILABLE' });
  assert.ok(commits > 1 && commits < 10);
  const slow = async (): Promise<never> => {
    await sleep(clock, 10_000);
    return silent();
  };
  commits = 0;
  const hanging = { store: { ...store, commit: slow, transact: slow }, clock, newId };
  await assert.rejects(clock.until(updateStreamAtomically(hanging, ref, counting)), {
    code: 'STORE_UNAVAILABLE',
  });
  assert.equal(commits, 2, 'other streams are waiting');
});

test('updateStreamAtomically starts over if another process stores a message before its commit', async () => {
  const { store, clock, newId } = setUp();
  const ref = await made(store, {}, [5]);
  const late: StreamStore = {
    ...store,
    async held(to, from, limit) {
      const answer = await store.held(to, from, limit);
      const { version, state } = await store.read(to);
      if (state?.held === 1)
        await store.commit(to, { version, state }, { patch: patchOf({ held: 2 }), create: [heldAs(3)] });
      return answer;
    },
  };
  const decide = ({ first }: DecisionInput): StreamDecision<number | undefined> => ({
    result: first?.number,
    fields: { attempts: 1 },
  });
  assert.equal(await updateStreamAtomically({ store: { ...store, ...late }, clock, newId }, ref, decide), 3);
});
