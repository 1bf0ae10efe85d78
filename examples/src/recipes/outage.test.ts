import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { guarantees } from 'pubsub-guarantees/app';
import { startProject } from 'pubsub-guarantees-emulator';

const project = await startProject({ config: join(import.meta.dirname, 'outage.yaml') });
after(() => project.close());

// #region outage
async function setFaults(rules: object[]) {
  const url = `${process.env['LOCAL_STACK_CONTROL']}/faults`;
  const response = await fetch(url, { method: 'POST', body: JSON.stringify({ rules }) });
  assert.ok(response.ok, await response.text());
}

test('orders survive five hours without Firestore', async (t) => {
  const app = guarantees();
  t.after(() => app.close());
  const billed: unknown[] = [];
  app.subscribe('billing', (message) => void billed.push(message.json()));

  await setFaults([{ service: 'firestore', action: { type: 'fail', code: 'UNAVAILABLE' } }]);
  await app.publish('orders', 'placed', { sequenceKey: 'order-17', sequence: 1 });
  await project.advance('4h');
  await app.publish('orders', 'paid', { sequenceKey: 'order-17', sequence: 2 });
  await project.advance('1h');
  assert.equal(billed.length, 0);

  await setFaults([]);
  await project.advance('15m');
  assert.deepEqual(billed, ['placed', 'paid']);
  assert.deepEqual(project.deadLetters('billing'), []);
});
// #endregion
