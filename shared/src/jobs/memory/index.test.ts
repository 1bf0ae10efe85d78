import assert from 'node:assert/strict';
import { test } from 'node:test';
import { virtualClock } from '../../testing/index.ts';
import { outgoingOf } from '../../outbox/rows.ts';
import { jobsContract } from '../../contracts/jobs/store.ts';
import { memoryJobs } from './index.ts';
import { removeWhere, memoryJobTable } from './table.ts';

jobsContract('in memory', async () => {
  const clock = virtualClock();
  const table = memoryJobTable();
  const store = memoryJobs({ clock, table });
  return {
    store,
    another: () => memoryJobs({ clock, table }),
    transact: (work) => store.transact(work),
    age: (milliseconds) => clock.advance(milliseconds),
    put: async (tx, name) => tx.set(name, true),
    isThere: async (name) => store.peek(name) === true,
    published: async () => store.rows().map(({ row }) => Buffer.from(outgoingOf(row).data).toString()),
    logged: async (id) => table.log.filter((row) => String(row.id) === id).length,
    close: async () => {},
  };
});

test('removeWhere handles an array with more items than a function call can take as arguments', () => {
  const rows = Array.from({ length: 300_000 }, (_, n) => n);
  assert.deepEqual([removeWhere(rows, (n) => n < 2), rows.length, rows[0]], [2, 299_998, 2]);
});

test("a transaction that rolls back while it waits for a job key's lock leaves the key unlocked", async () => {
  const table = memoryJobTable();
  const store = memoryJobs({ clock: virtualClock(), table });
  const jobs = [{ role: 'r', kind: 'k', payload: 1, key: 'a' }];
  const held = { id: '1', token: '1' };
  const [first, second] = [await store.begin(held), await store.begin(held)];
  await store.write(first.tx, jobs);
  const waiting = store.write(second.tx, jobs);
  await second.rollback();
  await first.rollback();
  await Promise.allSettled([waiting]);
  assert.equal(table.locks.size, 0);
  assert.equal((await store.submit(jobs))[0]?.kind, 'enqueued');
});
