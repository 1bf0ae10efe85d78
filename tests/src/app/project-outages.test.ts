/** A fault rule and `advance` rehearse an outage. Any retry in real time would exceed the project's `idleTimeout`. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test, type TestContext } from 'node:test';
import { Firestore } from '@google-cloud/firestore';
import { PermanentError } from 'pubsub-guarantees';
import { guarantees } from 'pubsub-guarantees/app';
import { startProject } from 'pubsub-guarantees-emulator';
import { memoryLog } from '#shared/fixtures/deliveries.ts';

const folder = mkdtempSync(join(tmpdir(), 'project-outages-'));
const config = join(folder, 'pubsub-guarantees.yaml');
const subscribersOf = (mode: string) => `  ${mode}-once: { topic: once, once: true }
  ${mode}-stream: { topic: stream, inOrder: true }
  ${mode}-later: { topic: later, later: true }`;
writeFileSync(
  config,
  `functions:
  unique: { kind: dedup, from: copies, to: unique }
subscribers:
${subscribersOf('pulled')}
${subscribersOf('pushed')}
  plain: { topic: plain }
  reader: { topic: unique }
services:
  web: { command: node web.js, subscribers: [pushed-once, pushed-stream, pushed-later] }
topics: { results: {} }
`,
);
const project = await startProject({ config, idleTimeout: '9s' });
after(async () => {
  await project.close();
  rmSync(folder, { recursive: true });
});

async function control(path: string, body?: object) {
  const request = body && { method: 'POST', body: JSON.stringify(body) };
  const response = await fetch(`${process.env['LOCAL_STACK_CONTROL']}${path}`, request);
  assert.ok(response.ok);
  return response.text();
}
const startOutage = (rule: object) => control('/faults', { rules: [{ ...rule, action: { type: 'fail' } }] });

async function recover() {
  await control('/faults', { rules: [] });
  await project.advance('15m');
}

function startApp(t: TestContext) {
  const app = guarantees({ log: memoryLog() });
  t.after(() => app.close());
  return app;
}

for (const [outage, rule, kinds] of [
  ['Firestore', { service: 'firestore' }, ['once', 'stream', 'later']],
  ['a topic', { service: 'pubsub', resource: '*/topics/results' }, ['once', 'stream', 'later']],
  ['Cloud Tasks', { service: 'tasks' }, ['later']],
] as const) {
  test(`pulled and pushed subscribers wait for an outage of ${outage}, and then handle each message once`, async (t) => {
    const app = startApp(t);
    const names = kinds.flatMap((kind) => [`pulled-${kind}`, `pushed-${kind}`]).toSorted();
    const handled: string[] = [];
    for (const name of names) {
      app.subscribe(name, async () => {
        await app.publish('results', name);
        handled.push(name);
      });
    }
    const key = `outage-${rule.service}`;
    const attributes = {
      once: { dedupId: key },
      stream: { sequenceKey: key, sequence: '1' },
      later: { scheduleKey: key, delay: '1m' },
    };
    await startOutage(rule);
    for (const kind of kinds) await project.publish(kind, 1, attributes[kind]);
    await project.advance('30m');
    assert.deepEqual(handled, []);
    await recover();
    assert.deepEqual(
      handled.toSorted((left, right) => left.localeCompare(right)),
      names,
    );
    assert.deepEqual(names.flatMap(project.deadLetters), []);
  });
}

test("an outage of the handler's own Firestore client outlasts twenty deliveries", async (t) => {
  const firestore = new Firestore();
  t.after(() => firestore.terminate());
  let runCount = 0;
  startApp(t).subscribe('plain', async () => {
    runCount += 1;
    await firestore.doc('orders/17').set({ isPaid: true });
  });
  await startOutage({ service: 'firestore' });
  await project.publish('plain', 1);
  await project.advance('3h');
  await recover();
  assert.ok(runCount > 20);
  assert.deepEqual(project.deadLetters('plain'), []);
  assert.ok((await firestore.doc('orders/17').get()).exists);
});

test('Desk stores a dead letter after an outage of Firestore', async (t) => {
  startApp(t).subscribe('plain', () => {
    throw new PermanentError('UNKNOWN_CUSTOMER', 'There is no such customer.');
  });
  const listed = () => control('/desk/dead-letters/list?consumer=plain');
  assert.doesNotMatch(await listed(), /UNKNOWN_CUSTOMER/);
  await startOutage({ service: 'firestore' });
  await project.publish('plain', 2);
  await project.advance('1h');
  await recover();
  assert.match(await listed(), /UNKNOWN_CUSTOMER/);
});

test('idle waits for a function', async (t) => {
  const handler = t.mock.fn();
  startApp(t).subscribe('reader', handler);
  await control('/faults', {
    rules: [
      { service: 'pubsub', method: 'Publish', resource: '*/unique', action: { type: 'delay', ms: 500 } },
    ],
  });
  await project.publish('copies', 1, { dedupId: 'slow' });
  await project.idle();
  assert.equal(handler.mock.callCount(), 1);
});
