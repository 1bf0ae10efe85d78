/** Copied attributes in `guarantees()` and in the functions, on the local stack. */
import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { guarantees, retry } from 'pubsub-guarantees/app';
import { freePort, until } from 'pubsub-guarantees-emulator';
import { omitAttributes } from '#shared/core/attributes.ts';
import type { Attributes } from '#shared/core/message.ts';
import { RECEIVED_MARK } from '#shared/core/own-attributes.ts';
import { memoryLog } from '#shared/fixtures/deliveries.ts';
import { startDevStack } from '../../../emulator/src/commands/dev/stack.ts';
import { loadConfig } from '../../../deploy/src/config/index.ts';

const CONFIG = `
functions:
  head: { kind: pipeline, from: raw, to: middle }
  tail: { kind: dedup, from: middle, to: clean }
subscribers:
  reader: { topic: clean, once: true }
  baskets: { topic: baskets, inbox: true, later: true }
  lines: { topic: lines, once: true }
  polling: { topic: polls, once: true, later: true }
  flaky: { topic: flaky, retry: { after: [1s] } }
services:
  worker: { command: node worker.ts, subscribers: [reader, baskets, lines, polling, flaky] }
`;

for (const delivery of ['pull', 'push']) {
  test(`under ${delivery}`, async (t) => {
    const folder = await mkdtemp(join(tmpdir(), 'copied-'));
    const file = join(folder, 'pubsub-guarantees.yaml');
    await writeFile(file, CONFIG);
    const stackLines: string[] = [];
    const stack = await startDevStack(loadConfig(file), {
      log: (line) => void stackLines.push(line),
      ...(delivery === 'push' && { services: { ports: { worker: await freePort() } } }),
    });
    const variables = delivery === 'push' ? stack.serviceEnvironment('worker') : stack.environment;
    Object.assign(process.env, variables);
    const log = memoryLog();
    const app = guarantees({ log });
    t.after(async () => {
      await app.close();
      await stack.close();
      for (const name of Object.keys(variables)) delete process.env[name];
      await rm(folder, { recursive: true });
    });
    const hasFunctionWarned = (): boolean =>
      stackLines.some((line) => line.includes('same generated dedupId'));

    const forwarded: Attributes[] = [];
    const lines: string[] = [];
    const runs = { polling: 0, flaky: 0 };
    // Another client's copy has only the attributes that were published.
    app.subscribe('reader', ({ attributes }) => forwarded.push(omitAttributes(attributes, [RECEIVED_MARK])));
    app.subscribe('lines', (message) => void lines.push(message.json()));
    app.subscribe('baskets', async ({ ownAttributes: attributes }, { transaction }) => {
      for (const line of ['pen', 'ink']) await app.publish('lines', line, { attributes, transaction });
    });
    app.subscribe('polling', ({ ownAttributes: attributes }) => {
      const dedupId = `poll-${(runs.polling += 1)}`;
      return runs.polling < 3 && app.publish('polls', 'x', { attributes, dedupId });
    });
    app.subscribe('flaky', () => (runs.flaky += 1) === 1 && retry(new Error('busy'), '1ms'));

    await t.test('a requeue from outside a handler passes a chain of functions again', async () => {
      await app.publish('raw', 'x');
      await until(() => forwarded.length === 1);
      await app.publish('raw', 'x', { attributes: { ...forwarded[0], delay: '50ms' } });
      await until(() => forwarded.length === 2);
    });

    await t.test('every part of a split with ownAttributes runs', async () => {
      await app.publish('baskets', 'x');
      await until(() => lines.length === 2);
      assert.deepEqual(lines.toSorted(), ['ink', 'pen']);
    });

    await t.test('a handler requeues its message twice with ownAttributes', async () => {
      await app.publish('polls', 'x');
      await until(() => runs.polling === 3);
    });

    await t.test('a copied retry count uses no attempt', async () => {
      await app.publish('flaky', 'x', { attributes: { retryAttempt: '5' } });
      await until(() => runs.flaky === 2);
    });

    await t.test('nothing warns until a function drops a copy', async () => {
      assert.deepEqual([log.events().includes('copied_attributes'), hasFunctionWarned()], [false, false]);
      // The functions of both stacks share this process, and each warns once a minute.
      await app.publish(delivery === 'pull' ? 'raw' : 'middle', 'x', { attributes: { ...forwarded[0] } });
      await until(hasFunctionWarned);
    });
  });
}
