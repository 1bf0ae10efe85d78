/** Which operations wait for an open transaction's locks. */
import assert from 'node:assert/strict';
import { accepted, type FirestoreCase, int, of, refused, settles } from '../expect.ts';
import { CODES, CONTENTION, METHODS, ROLLS_BACK } from '../sources.ts';
import { begin, commit, read, rollback, setting } from '../transaction.ts';

const make = of('Locks');
/**
 * A call that is still pending after this time counts as blocked by a lock. It is long enough for an unblocked call to
 * finish on a slow machine.
 */
const HELD_MS = 700;

export const lockCases: readonly FirestoreCase[] = [
  make('A write waits for an open transaction that has read the document', CONTENTION, async (world) => {
    await world.db.doc('c/a').set({ n: 1 });
    const transaction = await begin(world);
    await read(world, transaction, 'c/a');
    const write = world.db.doc('c/a').set({ n: 5 });
    assert.equal(await settles(write, HELD_MS), false, 'the write did not wait');
    await accepted(commit(world, transaction, setting(world, 'c/a', 2)), 'the commit');
    await accepted(write, 'the write');
    assert.equal((await world.db.doc('c/a').get()).get('n'), 5);
  }),
  make(
    'A create waits for an open transaction that has read the missing document',
    CONTENTION,
    async (world) => {
      const transaction = await begin(world);
      await read(world, transaction, 'c/a');
      const create = world.db.doc('c/a').create({ n: 5 });
      // Prevents an unhandled rejection while the commit is in flight.
      create.catch(() => {});
      assert.equal(await settles(create, HELD_MS), false, 'the create did not wait');
      await accepted(commit(world, transaction, setting(world, 'c/a', 2)), 'the commit');
      await refused(create, 'ALREADY_EXISTS', 'the create');
    },
  ),
  make(
    'A create waits if the document would match an open transaction’s query',
    CONTENTION,
    async (world) => {
      await world.db.doc('c/a').set({ n: 1 });
      const structuredQuery = {
        from: [{ collectionId: 'c' }],
        where: { fieldFilter: { field: { fieldPath: 'n' }, op: 'EQUAL', value: int(1) } },
      };
      const transaction = await begin(world);
      await world.call('RunQuery', { parent: `${world.database}/documents`, structuredQuery, transaction });
      const create = world.db.doc('c/b').create({ n: 1 });
      assert.equal(await settles(create, HELD_MS), false, 'the create did not wait');
      await accepted(rollback(world, transaction), 'the rollback');
      await accepted(create, 'the create');
    },
  ),
  make(
    "A read outside a transaction does not wait for an open transaction's lock",
    CONTENTION,
    async (world) => {
      await world.db.doc('c/a').set({ n: 1 });
      const transaction = await begin(world);
      await read(world, transaction, 'c/a');
      const seen = world.db.doc('c/a').get();
      assert.equal(await settles(seen, HELD_MS), true, 'the read waited');
      assert.equal((await seen).get('n'), 1);
      await rollback(world, transaction);
    },
  ),
  make('A non-transactional read inside a transaction callback does not wait', CONTENTION, async ({ db }) => {
    await db.doc('c/a').set({ n: 1 });
    const seen = db.runTransaction(async (transaction) => {
      await transaction.get(db.doc('c/a'));
      const outside = (await db.doc('c/a').get()).get('n');
      transaction.update(db.doc('c/a'), { n: 2 });
      return outside;
    });
    assert.equal(await settles(seen, 10 * HELD_MS), true, 'the transaction waits for its own read');
    assert.equal(await seen, 1);
  }),
  make("Rollback releases the transaction's read locks", METHODS, async (world) => {
    const transaction = await begin(world);
    await read(world, transaction, 'c/a');
    await accepted(rollback(world, transaction), 'Rollback');
    const write = world.db.doc('c/a').set({ n: 5 });
    assert.equal(await settles(write, HELD_MS), true, 'the write still waits');
  }),
  make('In a deadlock, one transaction returns ABORTED and the other commits', CONTENTION, async (world) => {
    const [one, two] = [await begin(world), await begin(world)];
    await read(world, one, 'c/a');
    await read(world, two, 'c/b');
    const results = await Promise.allSettled([
      read(world, one, 'c/b').then(() =>
        commit(world, one, setting(world, 'c/a', 1), setting(world, 'c/b', 1)),
      ),
      read(world, two, 'c/a').then(() =>
        commit(world, two, setting(world, 'c/a', 2), setting(world, 'c/b', 2)),
      ),
    ]);
    const failed = results.flatMap((result) =>
      result.status === 'rejected' ? [result.reason as { code: number }] : [],
    );
    assert.deepEqual(
      failed.map(({ code }) => code),
      [10],
      `${2 - failed.length} of 2 are done`,
    );
  }),
  make('Rollback succeeds after a commit that returned ABORTED', ROLLS_BACK, async (world) => {
    const transactions = [await begin(world), await begin(world)];
    for (const transaction of transactions) await read(world, transaction, 'c/a');
    const codes = await Promise.all(
      transactions.map((transaction) =>
        commit(world, transaction, setting(world, 'c/a', 1)).then(
          () => 0,
          (error: { code: number }) => error.code,
        ),
      ),
    );
    const aborted = transactions[codes.indexOf(10)];
    assert.ok(aborted, `the commits returned ${codes.join(' and ')}`);
    await accepted(rollback(world, aborted), 'the rollback');
  }),
  make('Rollback succeeds after a commit whose precondition failed', ROLLS_BACK, async (world) => {
    const transaction = await begin(world);
    await read(world, transaction, 'c/a');
    const update = { ...setting(world, 'c/a', 1), currentDocument: { exists: true } };
    await refused(commit(world, transaction, update), 'NOT_FOUND', 'the commit');
    await accepted(rollback(world, transaction), 'the rollback');
  }),
  make('runTransaction fails with ABORTED if its last attempt loses a deadlock', CODES, async (world) => {
    const { db } = world;
    const holder = await begin(world);
    await read(world, holder, 'c/a');
    const tried = db.runTransaction(
      async (transaction) => {
        await transaction.get(db.doc('c/b'));
        transaction.set(db.doc('c/a'), { n: 1 });
      },
      { maxAttempts: 1 },
    );
    tried.catch(() => {});
    assert.equal(await settles(tried, HELD_MS), false, 'its commit did not wait');
    // The older transaction writes the document that the younger transaction has read, which creates a deadlock.
    await accepted(commit(world, holder, setting(world, 'c/b', 1)), 'the older transaction');
    await refused(tried, 'ABORTED', 'the younger transaction');
  }),
];
