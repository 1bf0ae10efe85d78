import assert from 'node:assert/strict';
import { fork } from 'node:child_process';
import { once } from 'node:events';
import test, { type TestContext } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { PubSub } from '@google-cloud/pubsub';
import { startPubsub, systemClock, until } from 'pubsub-guarantees-emulator';
import { ack } from '#shared/core/outcome.ts';
import { drainOnSigterm } from '#shared/async/drain-on-sigterm.ts';
import { receive } from '#shared/receive/pubsub.ts';

// Disables the client's probe for Google's metadata server, which would log a warning.
process.env['METADATA_SERVER_DETECTION'] = 'none';

async function setUp(t: TestContext) {
  const server = await startPubsub({ clock: systemClock() });
  const client = new PubSub({ apiEndpoint: server.address, projectId: 'test-project' });
  t.after(async () => {
    await client.close();
    await server.close();
  });
  const [topic] = await client.createTopic('topic-1');
  const [subscription] = await topic.createSubscription('sub-1', { ackDeadlineSeconds: 10 });
  const publish = (text: string): Promise<string> => topic.publishMessage({ data: Buffer.from(text) });
  return { server, publish, subscription };
}

/** Starts a receiver process, which is killed after the test if it is still running. */
function start(t: TestContext, address: string, ...args: string[]) {
  const child = fork(new URL('./pubsub-drained.ts', import.meta.url), [address, 'sub-1', ...args]);
  const heard: string[] = [];
  child.on('message', (text: string) => heard.push(text));
  const exited = once(child, 'exit');
  t.after(() => child.exitCode === null && child.signalCode === null && child.kill('SIGKILL'));
  return { child, heard, exited };
}

test('on SIGTERM, a receiver acks its running message, nacks waiting messages and then exits', async (t) => {
  const { server, publish } = await setUp(t);
  const { child, heard, exited } = start(t, server.address);
  await publish('a');
  await until(() => heard.length === 1);
  await publish('b');
  await until(() => server.stats().outstanding === 2, 'b waits there');
  child.kill('SIGTERM');
  await until(() => server.stats().outstanding === 1, 'b is given back');
  // Sends a second SIGTERM, because the hosting platform sends the signal twice.
  child.kill('SIGTERM');
  child.send('finish');
  assert.deepEqual(await exited, [null, 'SIGTERM']);
  assert.deepEqual(heard, ['begin a', 'end a']);
  await until(() => server.stats().outstanding === 0);
  assert.equal(server.stats().backlog, 1, 'a is acked, b is given back');
});

test('if the application handles SIGTERM itself, the receiver drains without exiting the process', async (t) => {
  const { server, publish } = await setUp(t);
  const { child, heard, exited } = start(t, server.address, 'own listener');
  await publish('a');
  await until(() => heard.length === 1);
  child.kill('SIGTERM');
  await until(() => heard.length === 2);
  child.send('finish');
  await until(() => server.stats().outstanding + server.stats().backlog === 0, 'a is acked');
  child.send('exit');
  assert.deepEqual(await exited, [7, null]);
  assert.deepEqual(heard, ['begin a', 'told', 'end a']);
});

test('all receivers share one SIGTERM listener, which is removed when the last one closes', () => {
  const before = process.listenerCount('SIGTERM');
  const forget = Array.from({ length: 20 }, () => drainOnSigterm(async () => {}));
  assert.equal(process.listenerCount('SIGTERM'), before + 1);
  for (const one of forget) one();
  assert.equal(process.listenerCount('SIGTERM'), before);
});

test("B53: a slow handler's message is not redelivered at the ack deadline, only at handlerTimeout", async (t) => {
  const { server, publish, subscription } = await setUp(t);
  let began = 0;
  /** The number of handlers that had started twelve seconds after the second handler began. */
  const afterTwelveSeconds = Promise.withResolvers<number>();
  const receiver = receive(
    subscription,
    async () => {
      began += 1;
      const mine = began;
      if (mine === 1) await pause(12_500);
      // The second message exceeds its handler timeout once.
      if (mine === 2) {
        setTimeout(() => afterTwelveSeconds.resolve(began), 12_000);
        await new Promise(() => {});
      }
      return ack();
    },
    { consumer: 'c', handlerTimeout: '13s', concurrency: 10, drainOnSigterm: false },
  );
  t.after(() => receiver.close());
  await publish('slow');
  await until(() => began === 1);
  await publish('stuck');
  assert.equal(await afterTwelveSeconds.promise, 2, 'neither comes again while its handler may run');
  await until(() => server.stats().outstanding + server.stats().backlog === 0);
  assert.equal(began, 3, 'the stuck one, when its time was over');
});
