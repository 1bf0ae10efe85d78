/** Tests the deprecated variables and `/sweep` fields, including on a function that runs against the local stack. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { environmentOf, freePort, PROGRAM_PRELOAD, startStack, until } from 'pubsub-guarantees-emulator';
import { orderConfig } from './config/order.ts';
import { withDeprecatedFields } from './http/sweeping.ts';

const policies = (environment: Readonly<Record<string, string>>): readonly string[] => {
  const { onPoison, onGap } = orderConfig(environment);
  return [onPoison, onGap];
};

test('the deprecated ORDER_POISON and ORDER_GAP set onPoison and onGap', () => {
  assert.deepEqual(policies({ ORDER_POISON: 'skip', ORDER_GAP: 'wait' }), ['skip', 'wait']);
  assert.deepEqual(policies({ ORDER_POISON: 'halt', ORDER_GAP: 'skip' }), ['block', 'skip']);
  assert.throws(() => policies({ ORDER_POISON: 'drop' }), /ORDER_POISON is "drop"\. Expected: halt or skip/);
});

test('orderConfig throws if a deprecated variable and its replacement have conflicting values', () => {
  const agreeing = {
    ORDER_POISON: 'halt',
    ORDER_ON_POISON: 'block',
    ORDER_GAP: 'skip',
    ORDER_ON_GAP: 'skip',
  };
  assert.deepEqual(policies(agreeing), ['block', 'skip']);
  assert.throws(
    () => policies({ ...agreeing, ORDER_POISON: 'skip' }),
    /ORDER_POISON is "skip".*ORDER_ON_POISON=block/,
  );
  assert.throws(() => policies({ ...agreeing, ORDER_GAP: 'wait' }), /ORDER_GAP is "wait".*ORDER_ON_GAP=skip/);
});

test('each deprecated /sweep field has the same value as its replacement', () => {
  const swept = { due: 3, done: 2, failed: 1, isWhole: true };
  const outbox = { ...swept, blocked: 4 };
  assert.deepEqual(
    withDeprecatedFields({ order: swept, schedules: swept, payloads: swept, outbox, sagas: swept }),
    {
      order: { ...swept, ready: 3, taken: 2 },
      schedules: { ...swept, recovered: 2 },
      payloads: { ...swept, removed: 2 },
      outbox: { ...outbox, pending: 3, published: 2, halted: 4 },
      sagas: swept,
    },
  );
});

test('a function with the deprecated ORDER_GAP=skip warns once and still skips a gap', async (t) => {
  const stack = await startStack({ project: 'demo-project' });
  const port = await freePort();
  const host = fileURLToPath(new URL('host.ts', import.meta.url));
  const child = spawn(
    process.execPath,
    ['--conditions=source', '--import', PROGRAM_PRELOAD, host, '--target=fifo', `--port=${port}`],
    {
      env: {
        NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'],
        ...environmentOf(stack.addresses),
        METADATA_SERVER_DETECTION: 'none',
        TARGET_TOPIC: 'out',
        DEAD_LETTER_TOPIC: 'dead',
        CHECK_WINDOWS: 'off',
        ORDER_GAP: 'skip',
      },
    },
  );
  const closed = once(child, 'close');
  t.after(async () => {
    child.kill('SIGKILL');
    await closed;
    await stack.close();
  });
  let log = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (log += String(text)));
  const url = `http://127.0.0.1:${port}`;
  await until(
    () => (assert.equal(child.exitCode, null, log), fetch(url).then(Boolean, () => false)),
    'it listens',
  );

  const message = {
    messageId: '1',
    data: 'AA==',
    attributes: { sequenceKey: 'k', sequence: '2' },
    publishTime: new Date().toISOString(),
  };
  const body = JSON.stringify({ message, subscription: 'projects/demo-project/subscriptions/in-sub' });
  assert.ok((await fetch(url, { method: 'POST', body })).ok, log);
  await stack.clock.advance(600_000);
  await until(
    async () => {
      const response = await fetch(`${url}/sweep`, { method: 'POST' });
      const { order } = (await response.json()) as { order?: Readonly<Record<string, number>> };
      return order?.['ready'] === 1 && order['taken'] === 1;
    },
    () => `a sweep takes the stream\n${log}`,
  );
  await until(() => log.includes('"event":"order_gap_skipped"'), 'the gap is skipped');
  assert.equal(log.match(/"WARNING".*ORDER_GAP is deprecated\. Set ORDER_ON_GAP=skip instead/g)?.length, 1);
});
