/** Measures which bytes of its messages a subscriber's process keeps after a garbage collection. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { guarantees } from 'pubsub-guarantees/app';
import { freePort, until } from 'pubsub-guarantees-emulator';
import { NODE, startProgram } from '../support/child-processes.ts';
import { startPushStack } from './push-stack.ts';
import { stackState } from './suite.ts';

const [COUNT, BYTES] = [8, 300_000];
const TOTAL_BYTES = COUNT * BYTES;

/** The subscriber's settings, and the publish options of its message number `index` in a round. */
const ROWS: Record<string, readonly [string, ((round: string, index: number) => object)?]> = {
  plain: [''],
  once: ['once: true'],
  inbox: ['inbox: true'],
  later: ['later: true', () => ({ delay: '1m' })],
  ordered: ['inOrder: true', (round, index) => ({ sequenceKey: round + index, sequence: 1 })],
  held: [
    'once: true, inOrder: true, later: true',
    (round, index) => ({ sequenceKey: round + (index >> 1), sequence: 2 - (index % 2) }),
  ],
  keyed: ['orderingKeys: true', (round, index) => ({ orderingKey: round + index })],
  select: ['once: true, select: { dedupId: body:/id }'],
  expire: ['expire: { after: 7d }'],
  latest: ['latest: { key: body:/id, version: body:/version }'],
  debounce: ['debounce: { key: body:/id, wait: 1m, maxWait: 1h }'],
  throttle: ['throttle: { limit: 100, per: 1m, key: body:/id }'],
  retry: ['retry: { after: [1m] }', (round, index) => ({ attributes: { failOnce: round + index } })],
};

const namesOf = (delivery: string): string[] => Object.keys(ROWS).map((row) => `${delivery}-${row}`);
const subscribers = ['push', 'pull'].flatMap((delivery) =>
  Object.entries(ROWS).map(
    ([row, [settings]]) => `  ${delivery}-${row}: { topic: ${delivery}-${row}, ${settings} }`,
  ),
);
const stack = await startPushStack(
  `subscribers:\n${subscribers.join('\n')}
services:
  worker: { command: node worker.ts, subscribers: [${namesOf('push').join(', ')}] }`,
  await freePort(),
);
stack.become('publisher');
const publisher = guarantees();
const programs = Object.entries({
  push: stack.current().serviceEnvironment('worker'),
  pull: stack.current().environment,
}).map(([delivery, variables]) => {
  const command = [...NODE, join(import.meta.dirname, 'memory-program.ts'), ...namesOf(delivery)];
  return { delivery, program: startProgram(command, { env: { ...process.env, ...variables } }) };
});
after(async () => {
  for (const { program } of programs) program.child.kill('SIGKILL');
  await publisher.close();
  await stack.close();
});

for (const { delivery, program } of programs) {
  const linesOf = (pattern: string) => [
    ...program
      .lines()
      .join('\n')
      .matchAll(new RegExp(`^${pattern}$`, 'gm')),
  ];
  const liveBytes = async (): Promise<number> => {
    const count = linesOf('bytes .*').length;
    program.child.stdin?.write('\n');
    await until(() => linesOf('bytes .*').length > count, program.stderr);
    return Number(linesOf('bytes (.*)').at(-1)?.[1]);
  };
  const acknowledged = () => until(async () => (await stackState()).unacked === 0, program.stderr);
  /** Publishes the messages, and returns when all have reached the handler. */
  const send = async (row: string, round: string, count: number, bytes: number, options?: object) => {
    const name = `${delivery}-${row}`;
    const expectedCount = linesOf(`done ${name}`).length + count;
    for (let index = 0; index < count; index += 1) {
      const body = { id: round + index, version: 1, text: 'x'.repeat(bytes) };
      await publisher.publish(name, body, options ?? ROWS[row]?.[1]?.(round, index));
      if (row === 'held') await acknowledged();
    }
    await until(async () => {
      const { unacked, tasks } = await stackState();
      if (unacked === 0 && tasks > 0) await stack.current().clock.advance(90_000);
      return linesOf(`done ${name}`).length >= expectedCount;
    }, program.stderr);
  };

  suite(`under ${delivery}`, () => {
    let idleBytes = 0;
    before(async () => {
      // The first messages load the clients.
      for (const row of ['held', 'later']) await send(row, 'first', 2, 1);
      await acknowledged();
      idleBytes = await liveBytes();
    });

    for (const row of Object.keys(ROWS)) {
      test(`the subscriber "${row}" keeps no message after its ack`, async () => {
        await send(row, 'large', COUNT, BYTES);
        await acknowledged();
        const earlierBytes = idleBytes;
        idleBytes = await liveBytes();
        const keptBytes = idleBytes - earlierBytes;
        // Google's client keeps the last response of each pull stream.
        assert.ok(keptBytes < TOTAL_BYTES / 2, `${keptBytes} of ${TOTAL_BYTES} bytes are still in memory`);
      });
    }

    test('a running message is in memory only once', async () => {
      await send('plain', 'running', COUNT, BYTES, { attributes: { wait: 'yes' } });
      const usedBytes = (await liveBytes()) - idleBytes;
      await acknowledged();
      assert.ok(usedBytes < 1.5 * TOTAL_BYTES, `${TOTAL_BYTES} bytes take ${usedBytes} bytes of memory`);
    });
  });
}
