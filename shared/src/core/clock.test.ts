import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { test, type TestContext } from 'node:test';
import { systemClock } from './clock.ts';

/** Returns both ends of a TCP connection. */
async function connection(t: TestContext): Promise<Readonly<{ near: Socket; far: Socket }>> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const accepted = once(server, 'connection');
  const near = connect((server.address() as AddressInfo).port, '127.0.0.1');
  const [far] = (await accepted) as [Socket];
  t.after(() => {
    near.destroy();
    far.destroy();
    server.close();
  });
  return { near, far };
}

/** Blocks the event loop, to simulate a process that gets no CPU time. */
const keptFor = (milliseconds: number): void =>
  void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, milliseconds);

test('systemClock handles pending I/O before a timer that fires late', async (t) => {
  const { near, far } = await connection(t);
  const order: string[] = [];
  const answered = once(far, 'data').then(() => order.push('answer'));
  const late = new Promise<void>((resolve) => {
    systemClock().after(20, () => {
      order.push('timer');
      resolve();
    });
  });
  near.write('x');
  keptFor(300);
  await Promise.all([answered, late]);
  assert.deepEqual(order, ['answer', 'timer']);
});

test('a systemClock timer that is overdue can still be cancelled before its callback runs', async () => {
  const clock = systemClock();
  const cancel = clock.after(20, () => assert.fail('it was cancelled'));
  // This cancels the late timer in the same event-loop iteration, before its callback runs.
  setTimeout(() => setImmediate(cancel), 10);
  keptFor(300);
  await new Promise<void>((resolve) => void clock.after(5, resolve));
});
