/** Runs the packaged programs over TLS in real time, while each write to Firestore takes seven seconds. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { readPlan } from '../../../deploy/checks/src/plans.ts';
import { needsOpenssl } from '../../../tests/src/deployed/certificates.ts';
import { startDeployment } from './deployment.ts';
import { writePackages } from './packages.ts';

/** Longer than the writes that precede a publish, which would otherwise hide a missing delay. */
const DELAY_MS = 45_000;
const SLOW_WRITES = ['Commit', 'BatchWrite'].map((method) => ({
  service: 'firestore',
  method,
  action: { type: 'delay', ms: 7_000 },
}));

test('the functions keep their guarantees if each write takes seven seconds', needsOpenssl, async (t) => {
  const packages = await writePackages();
  t.after(() => packages.remove());
  await using deployment = await startDeployment((await readPlan('complete')).resources);
  const { faults, publish, published } = deployment;
  await deployment.start('republisher', join(packages.path, 'republisher'));
  for (const name of ['orders-once', 'reminders', 'ledger-fifo', 'payments-pipe'])
    await deployment.start(name, join(packages.path, 'functions'));
  faults.set({ rules: SLOW_WRITES });

  const dueMs = Date.now() + DELAY_MS;
  for (const topic of ['reminders', 'payments'])
    await publish(topic, 'late', { delay: `${DELAY_MS}ms`, scheduleKey: 'late', dedupId: 'late' });
  for (const sequence of '2211') {
    for (const topic of ['orders', 'ledger', 'payments'])
      await publish(topic, sequence, { sequenceKey: 'k', sequence, dedupId: sequence });
    await deployment.until(deployment.isDrained);
  }
  const outputs = ['orders-unique', 'reminders-due', 'ledger-ordered', 'payments-ready'];
  const forwarded = () => published.filter(({ topic }) => outputs.includes(topic));
  await deployment.until(() => forwarded().length >= 8 && deployment.isDrained());

  const { late = [], numbered = [] } = Object.groupBy(forwarded(), ({ text }) =>
    text === 'late' ? 'late' : 'numbered',
  );
  assert.deepEqual(
    outputs.map((output) => numbered.flatMap(({ topic, text }) => (topic === output ? text : [])).join()),
    ['2,1', '', '1,2', '1,2'],
  );
  assert.deepEqual(late.map(({ topic }) => topic).sort(), ['payments-ready', 'reminders-due']);
  for (const { topic, timeMs } of late) assert.ok(timeMs >= dueMs, `A message reached ${topic} early.`);
  assert.ok(faults.log().length >= forwarded().length, 'The writes were not delayed.');
});
