/** Tests a republisher whose ledger is not the consumer's. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { memoryLog } from '#shared/fixtures/deliveries.ts';
import { entryId } from '#shared/schedules/entry.ts';
import { memoryLedger } from '#shared/schedules/memory.ts';
import { MAX_TASK_BYTES } from '#shared/tasks/task-options.ts';
import { decodeDelayed, taskFor } from '#shared/tasks/task-body.ts';
import { play } from './play.ts';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

/** Tasks run only in `run`. The republisher reads an empty database until `republisher.ledger` is replaced. */
function setUp() {
  const log = memoryLog();
  const republisher = { ledger: memoryLedger(), location: 'shop/pubsub-guarantees/schedules' };
  const stage = play({
    dispatches: false,
    republisher: { log },
    wrapLedger: (memory) => ({ ...memory, location: () => 'shop/(default)/schedules' }),
    wrapFiring: (memory) => ({
      ...memory,
      change: (id, rule) => republisher.ledger.change(id, rule),
      read: (id) => republisher.ledger.read(id),
      location: () => republisher.location,
    }),
  });
  return {
    ...stage,
    log,
    republisher,
    schedule: (delay: string, data?: string) =>
      stage.deliver(stage.message({ scheduleKey: 'k', delay }, data)),
    /** Dispatches a task, by default the newest, and returns the status. */
    run: async (afterMs: number, task = stage.tasks.created.at(-1)!): Promise<number> => {
      await stage.clock.advance(afterMs);
      return (await stage.clock.until(stage.dispatch(task))).status;
    },
  };
}

test('a task of another database fails with both names, and is delivered once the republisher is corrected', async () => {
  const { schedule, run, log, republisher, memory, published } = setUp();
  await schedule('1h');
  assert.equal(await run(HOUR_MS), 409);
  assert.deepEqual(log.events(), ['deployment_fault']);
  assert.match(
    String(log.lines[0]?.fields['error']),
    /shop\/\(default\).*shop\/pubsub-guarantees.*same Firestore/,
  );
  Object.assign(republisher, { ledger: memory, location: 'shop/(default)/schedules' });
  assert.deepEqual([await run(0), published()], [204, ['hello']]);
});

test('a task of another database survives its hops and renewals, and ends in one dead letter', async () => {
  const { schedule, run, dead, published } = setUp();
  await schedule('30d');
  const statuses = [await run(23 * DAY_MS), await run(7 * DAY_MS)];
  while (dead.published.length === 0 && statuses.length < 40) statuses.push(await run(DAY_MS));
  assert.deepEqual([statuses.slice(0, 3), statuses.at(-1), published()], [[204, 409, 204], 200, []]);
  assert.equal(dead.published.length, 1);
  assert.match(dead.published[0]!.attributes['deadLetterError']!, /same Firestore database/);
});

test("an entry in the republisher's database decides about a foreign task only if it has the task's generation", async () => {
  const { schedule, run, tasks, entry, republisher, published } = setUp();
  await schedule('1h', 'first');
  await schedule('1h', 'second');
  const copy = entry('k')!;
  await republisher.ledger.change(entryId(copy.ref), () => ({ answer: undefined, entry: copy }));
  assert.deepEqual([await run(HOUR_MS, tasks.created[0]), await run(0)], [409, 204]);
  assert.deepEqual(published(), ['second']);
});

test('an outdated task of the same database is dropped', async () => {
  const { schedule, run, republisher, published } = setUp();
  republisher.location = 'shop/(default)/schedules';
  await schedule('1h');
  assert.deepEqual([await run(HOUR_MS), published()], [204, []]);
});

test('a task that names no database is delivered, and is dropped if it is outdated', async () => {
  const { schedule, run, tasks, memory, republisher, published } = setUp();
  republisher.ledger = memory;
  await schedule('1h', 'first');
  await schedule('1h', 'second');
  for (const { body } of tasks.created) {
    const { database: _, ...delayed } = decodeDelayed(body);
    assert.equal(await run(HOUR_MS, taskFor(delayed)), 204);
  }
  assert.deepEqual(published(), ['second']);
});

test('the name of the database never makes a task too large', async () => {
  const { schedule, tasks } = setUp();
  await schedule('1h', '');
  const { database, ...delayed } = decodeDelayed(tasks.created[0]!.body);
  assert.ok(database);
  await schedule('1h', 'x'.repeat(MAX_TASK_BYTES - taskFor(delayed).body.length));
  assert.equal(tasks.created[1]?.body.length, MAX_TASK_BYTES);
});
