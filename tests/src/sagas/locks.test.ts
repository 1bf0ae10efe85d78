import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, before, suite, test } from 'node:test';
import { firestoreLocks, reread, versionOf } from '#shared/sagas/firestore/locks.ts';
import { onLocalStack, type OpenedFirestore } from '../support/firestore-servers.ts';

suite('on Firestore, a saga lock excludes other sagas and reread detects a changed document', () => {
  let opened: OpenedFirestore;
  before(async () => {
    opened = await onLocalStack('enforce');
  });
  after(() => opened.close());

  const account = async () => {
    const collection = opened.firestore.collection(`accounts-${randomUUID()}`);
    const ref = collection.doc('a');
    await ref.set({ free: 5 });
    return { collection, ref, locks: firestoreLocks(collection) };
  };
  const mine = { saga: 'order', id: '17' };
  const other = { saga: 'order', id: '18' };

  test('a lock excludes other sagas, and only the saga that holds it can release it', async () => {
    const { locks, ref } = await account();
    const seen: string[] = [];
    const within = async (saga: typeof mine, what: 'take' | 'release' | 'look'): Promise<void> => {
      await opened.firestore.runTransaction(async (transaction) => {
        const lock = await locks.read(transaction, 'a', saga);
        seen.push(lock.status);
        if (what !== 'look' && lock.status !== 'taken') lock[what]();
        if (what === 'release') lock.release();
      });
    };
    await within(mine, 'take');
    await within(mine, 'take');
    await within(other, 'take');
    await within(other, 'release');
    assert.equal((await ref.get()).get('lockedBy'), 'order/17');
    assert.deepEqual(
      (await locks.heldBy('order', '17')).map(({ id }) => id),
      ['a'],
    );
    await within(mine, 'release');
    await within(other, 'look');
    assert.deepEqual(seen, ['free', 'mine', 'taken', 'taken', 'mine', 'free']);
    assert.deepEqual((await ref.get()).data(), { free: 5 }, 'nothing of it is left');
    assert.deepEqual(await locks.heldBy('order', '17'), []);
  });

  test('taking a lock fails with LOCK_TAKEN if another saga holds it or the document is missing', async () => {
    const { locks, ref } = await account();
    await ref.update({ lockedBy: 'order/18' });
    for (const id of ['a', 'none']) {
      const taking = opened.firestore.runTransaction(async (transaction) =>
        (await locks.read(transaction, id, mine)).take(),
      );
      await assert.rejects(taking, { code: 'LOCK_TAKEN' });
    }
  });

  test('only one of two concurrent sagas gets the lock', async () => {
    const { locks } = await account();
    const take = (saga: typeof mine): Promise<string> =>
      opened.firestore.runTransaction(async (transaction) => {
        const lock = await locks.read(transaction, 'a', saga);
        if (lock.status === 'free') lock.take();
        return lock.status;
      });
    assert.deepEqual((await Promise.all([take(mine), take(other)])).toSorted(), ['free', 'taken']);
  });

  test('reread returns undefined if the document has changed since its version was read', async () => {
    const { ref } = await account();
    const seen = versionOf(await ref.get());
    // Returns a plain value, because a snapshot would put the whole client into an assertion message.
    const look = async (): Promise<unknown> => {
      const found = await opened.firestore.runTransaction((tx) => reread(tx, ref, seen));
      return found === undefined ? 'another' : found.get('free');
    };
    assert.equal(await look(), 5);
    await ref.update({ free: 5 });
    assert.equal(await look(), 5, 'a write that changes nothing is none');
    await ref.update({ free: 6 });
    assert.equal(await look(), 'another');
    await ref.delete();
    assert.equal(await look(), 'another');
    assert.equal(versionOf(await ref.get()), '');
  });
});
