import assert from 'node:assert/strict';
import { test } from 'node:test';
import { QUIET_STORE_CALLS_PER_SECOND } from '../due-burst/reminders.ts';
import { CHANGED, runFault } from './faults.ts';
import { runImport } from './import.ts';
import { HEALTHY_LATE_MS } from './notices.ts';

const SEED = 1;

for (const [route, fault] of [
  ['delay', 'down'],
  ['pipeline', 'behind'],
  ['pulled', 'down'],
  ['pushed', 'behind'],
] as const) {
  test(`no outdated reminder arrives while the consumer is ${fault}: ${route}`, async () => {
    const { outdated, missing, repeats } = await runFault(route, fault, SEED);
    assert.deepEqual({ outdated, missing, repeats }, { outdated: 0, missing: 0, repeats: 0 });
  });
}

test('without notices, most outdated reminders arrive while the consumer is down', async () => {
  const { outdated } = await runFault('delay', 'down', SEED, false);
  assert.ok(outdated > CHANGED / 2, `Only ${outdated} arrived.`);
});

test('L19: after an outage of Firestore, tasks wait for the notices', async () => {
  const { outdated, missing, repeats } = await runFault('delay', 'firestore', SEED);
  assert.ok(outdated <= 0.03 * CHANGED, `${outdated} outdated reminders arrived.`);
  assert.deepEqual({ missing, repeats }, { missing: 0, repeats: 0 });
});

test('on a healthy system, notices add no round trip to a reminder', async () => {
  assert.equal((await runFault('delay', 'healthy', SEED)).lateMs, HEALTHY_LATE_MS);
});

test("L20: on a busy Firestore, an import's notices leave the worker free for dead letters and its sweep", async () => {
  const { refusedSweeps, oldestDeadLetterSeconds } = await runImport(40_000, QUIET_STORE_CALLS_PER_SECOND);
  assert.equal(refusedSweeps, 0);
  assert.ok(oldestDeadLetterSeconds < 10, `A dead letter waited for ${oldestDeadLetterSeconds} seconds.`);
});
