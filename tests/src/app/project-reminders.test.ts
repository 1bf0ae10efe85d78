/** `idle` and `advance` wait for Desk to record a change, while the consumer of the schedule is down. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { guarantees } from 'pubsub-guarantees/app';
import { startProject } from 'pubsub-guarantees-emulator';
import { memoryLog } from '#shared/fixtures/deliveries.ts';

const folder = mkdtempSync(join(tmpdir(), 'project-reminders-'));
const config = join(folder, 'pubsub-guarantees.yaml');
writeFileSync(config, 'subscribers: { mail: { topic: reminders, later: true } }');
const project = await startProject({ config });
after(async () => {
  await project.close();
  rmSync(folder, { recursive: true });
});

async function setFaults(...rules: readonly object[]) {
  const request = { method: 'POST', body: JSON.stringify({ rules }) };
  assert.ok((await fetch(`${process.env['LOCAL_STACK_CONTROL']}/faults`, request)).ok);
}

for (const [when, faults] of [
  ['in time', []],
  ['while Firestore failed', [{ service: 'firestore', action: { type: 'fail' } }]],
] as const) {
  test(`a stopped subscriber never gets a reminder that was canceled ${when}`, async (t) => {
    const handled: string[] = [];
    const startApp = () => {
      const app = guarantees({ log: memoryLog() });
      t.after(() => app.close());
      return app;
    };
    const startSubscriber = () => {
      const app = startApp();
      app.subscribe('mail', async (message) => void handled.push(message.json()));
      return app;
    };
    const [publisher, subscriber] = [startApp(), startSubscriber()];
    for (const name of ['canceled', 'wanted'])
      await publisher.publish('reminders', name, { delay: '1h', scheduleKey: `${name} ${when}` });
    await project.idle();
    await subscriber.close();

    await setFaults(...faults);
    await publisher.publish('reminders', '', { cancel: true, scheduleKey: `canceled ${when}` });
    await project.idle();
    await setFaults();
    await project.advance('2h');

    startSubscriber();
    await project.advance('15m');
    assert.deepEqual(handled, ['wanted']);
  });
}
