/** `startProject` delivers as a deployment does, and every retry waits on the project's clock. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test, type TestContext } from 'node:test';
import { retry } from 'pubsub-guarantees';
import { guarantees } from 'pubsub-guarantees/app';
import { startProject } from 'pubsub-guarantees-emulator';
import { memoryLog } from '#shared/fixtures/deliveries.ts';

const folder = mkdtempSync(join(tmpdir(), 'project-retries-'));
const config = join(folder, 'pubsub-guarantees.yaml');
writeFileSync(
  config,
  `subscribers:
  pushed: { topic: pushed }
  pushed-later: { topic: pushed-later, later: true }
  pushed-keys: { topic: pushed-keys, orderingKeys: true }
  pushed-stream: { topic: pushed-stream, inOrder: true }
  pulled: { topic: pulled }
  pulled-keys: { topic: pulled-keys, orderingKeys: true }
services:
  web: { command: node web.js, subscribers: [pushed, pushed-later, pushed-keys, pushed-stream] }
  worker: { command: node worker.js, alwaysOn: true, subscribers: [pulled, pulled-keys] }
`,
);
// A backoff in real time would last up to a minute, and exceed this limit.
const project = await startProject({ config, idleTimeout: '20s' });
after(async () => {
  await project.close();
  rmSync(folder, { recursive: true });
});

async function control(path: string, body?: object) {
  const request = { method: 'POST', body: JSON.stringify(body) };
  assert.ok((await fetch(`${process.env['LOCAL_STACK_CONTROL']}${path}`, request)).ok);
}
const setFaults = (rules: readonly object[]) => control('/faults', { rules });

function startApp(t: TestContext) {
  const app = guarantees({ log: memoryLog() });
  t.after(() => app.close());
  return app;
}

/** Returns the seconds between the runs of a message that fails for an hour, and then lets it succeed. */
async function waitsOfFailingHour(t: TestContext, name: string, options = {}) {
  const app = startApp(t);
  const runTimes: number[] = [];
  let isFailing = true;
  app.subscribe(name, (_message, context) => assert.ok(runTimes.push(context.now()) && !isFailing));
  await app.publish(name, 1, options);
  await project.advance('1h');
  const waits = runTimes.slice(1).map((atMs, index) => (atMs - (runTimes[index] ?? 0)) / 1_000);
  isFailing = false;
  await project.advance('1h');
  return waits;
}

/** The clock also runs in real time. */
function assertWaits(actual: readonly number[], expected: readonly number[]) {
  assert.equal(actual.length, expected.length, `waits: ${actual.join()}`);
  for (const [index, seconds] of expected.entries())
    assert.ok(Math.abs((actual[index] ?? 0) - seconds - 2) < 3, `wait ${index} of ${actual.join()}`);
}

const SUBSCRIPTION_BACKOFF = [10, 20, 40, 80, 160, 320, 600, 600, 600, 600];

test('a pushed subscriber has the backoff of its subscription', async (t) => {
  assertWaits(await waitsOfFailingHour(t, 'pushed'), SUBSCRIPTION_BACKOFF);
});

test('a pulled subscriber adds its own backoff', async (t) => {
  const expected = SUBSCRIPTION_BACKOFF.map((seconds, index) => seconds + 0.1 * 2 ** index);
  assertWaits(await waitsOfFailingHour(t, 'pulled'), expected);
});

test('a pushed subscriber with later retries through the queue', async (t) => {
  const app = startApp(t);
  const attempts: unknown[] = [];
  app.subscribe('pushed-later', (message, { attempt }) =>
    assert.ok(attempts.push([attempt, message.deliveryAttempt]) === 3),
  );
  await app.publish('pushed-later', 1);
  await project.advance('2m');
  assert.deepEqual(attempts, [
    [1, 1],
    [2, 1],
    [3, 1],
  ]);
});

test('a pushed stream is retried with the backoff of streams', async (t) => {
  const waits = await waitsOfFailingHour(t, 'pushed-stream', { sequenceKey: 'a', sequence: 1 });
  assertWaits(waits.slice(0, 9), [1, 2, 4, 8, 16, 32, 60, 60, 60]);
});

test('a long retry delay without later waits if pulled, and is a dead letter if pushed', async (t) => {
  const app = startApp(t);
  const runs = { pushed: 0, pulled: 0 };
  for (const name of ['pushed', 'pulled'] as const) {
    app.subscribe(name, () => ((runs[name] += 1) === 1 ? retry(new Error('Busy.'), '30m') : undefined));
    await app.publish(name, 1);
  }
  await project.advance('29m');
  assert.deepEqual(runs, { pushed: 1, pulled: 1 });
  await project.advance('2m');
  assert.deepEqual(runs, { pushed: 1, pulled: 2 });
  assert.match(project.deadLetters('pushed').at(-1)?.attributes['deadLetterError'] ?? '', /later/);
});

for (const name of ['pushed-keys', 'pulled-keys']) {
  test(`${name}: advance crosses an outage of four hours`, async (t) => {
    const app = startApp(t);
    const handled: number[] = [];
    let isDown = true;
    app.subscribe(name, (message) => assert.ok(!isDown && handled.push(message.json())));
    for (const id of [1, 2, 3]) await app.publish(name, id, { orderingKey: 'a' });
    await project.advance('4h');
    isDown = false;
    await project.advance('1h');
    assert.deepEqual([project.deadLetters(name), handled], [[], [1, 2, 3]]);
  });
}

test('many failing pushes do not wait for each other', async (t) => {
  const app = startApp(t);
  let runs = 0;
  app.subscribe('pushed', () => assert.ok((runs += 1) > 300));
  await Promise.all(Array.from({ length: 300 }, (_, id) => app.publish('pushed', id)));
  await project.advance('1m');
  assert.equal(runs, 600);
});

test('a pushed message waits for the next app without using an attempt', async (t) => {
  const attempts: unknown[] = [];
  const [first, second] = [startApp(t), startApp(t)];
  for (const app of [first, second]) app.subscribe('pushed', (_, { attempt }) => void attempts.push(attempt));
  await first.close();
  await project.publish('pushed', 1);
  await project.idle();
  await second.close();
  await project.publish('pushed', 2);
  await project.advance('1h');
  assert.deepEqual(attempts, [1]);
  startApp(t).subscribe('pushed', (_, { attempt }) => void attempts.push(attempt));
  await project.idle();
  assert.deepEqual(attempts, [1, 1]);
});

test('a handler timeout that a push cannot have is rejected', (t) => {
  const app = startApp(t);
  assert.throws(() => app.subscribe('pushed', () => {}, { handlerTimeout: '20m' }), /at most 570s/);
  app.subscribe('pulled', () => {}, { handlerTimeout: '20m' });
});

test('the last try is known without the role to read the subscription, as in a deployment', async (t) => {
  const action = { type: 'fail', code: 'PERMISSION_DENIED' };
  await setFaults([{ service: 'pubsub', method: 'GetSubscription', action }]);
  t.after(() => setFaults([]));
  const lastTries: unknown[] = [];
  startApp(t).subscribe('pushed', (_, { attempt, isLastTry }) => {
    if (isLastTry) lastTries.push(attempt);
    throw new Error('The card was declined.');
  });
  await project.publish('pushed', 1);
  await project.advance('18h');
  assert.deepEqual(lastTries, [90]);
});

test('apps take turns for each of their subscribers', async (t) => {
  const runs = [0, 0];
  for (const index of [0, 1]) {
    const app = startApp(t);
    app.subscribe('pushed', () => void (runs[index] += 1));
    app.subscribe('pushed-later', () => {});
  }
  for (const topic of ['pushed', 'pushed-later', 'pushed', 'pushed-later']) {
    await project.publish(topic, 1);
    await project.idle();
  }
  assert.deepEqual(runs, [1, 1]);
});

test('pushes start during an injected outage, and continue after a reset', async (t) => {
  await setFaults([{ service: 'pubsub', action: { type: 'fail', code: 'UNAVAILABLE' } }]);
  const received: unknown[] = [];
  startApp(t).subscribe('pushed', (message) => void received.push(message.json()));
  await control('/reset');
  await setFaults([]);
  await project.publish('pushed', 1);
  await project.idle();
  assert.deepEqual(received, [1]);
});
