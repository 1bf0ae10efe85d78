/** The option `start` of `subscribe`, under pull and push and with the counters of both databases. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { PubSub } from '@google-cloud/pubsub';
import { Pool } from 'pg';
import type { App } from 'pubsub-guarantees/app';
import { freePort, until } from 'pubsub-guarantees-emulator';
import { needsPostgres } from '../support/postgres-server.ts';
import { startPushStack } from './push-stack.ts';
import { open } from './suite.ts';
import { collect } from './transaction-ground.ts';

const SUBSCRIBERS = `subscribers:
  counter: { topic: changes, inOrder: true }
  lowest: { topic: changes, inOrder: true }
  third: { topic: changes, inOrder: true }
  plain: { topic: changes }
  zero: { topic: events, inOrder: true, once: true, later: true }
`;
const SERVICE = `services:
  worker: { command: node worker.ts, subscribers: [counter, lowest, third, plain, zero] }
`;
const STARTS = { counter: 'counter', lowest: 'lowest', third: 3, zero: 0 } as const;

async function publishChanges(app: App, numbers: readonly number[]): Promise<void> {
  for (const number of numbers)
    await app.transaction((transaction) => app.publish('changes', number, { transaction, sequenceKey: 'k' }));
}

async function assertSubscribersJoin(
  t: TestContext,
  { isPushed = false, hasPostgres = false },
): Promise<void> {
  const stores = hasPostgres ? 'stores: { postgres: {} }\n' : '';
  const stack = await startPushStack(`${stores}subscribers: { plain: { topic: changes } }`, await freePort());
  stack.become('publisher');
  const postgres = hasPostgres ? new Pool({ connectionString: process.env['DATABASE_URL'] }) : undefined;
  const earlierApp = open(t, postgres && { postgres });
  const earlierMessages = collect(earlierApp, 'plain');
  await publishChanges(earlierApp, [1, 2]);
  await until(() => earlierMessages.length === 2);
  await earlierApp.close();

  await stack.reload(`${stores}${SUBSCRIBERS}${isPushed ? SERVICE : ''}`);
  stack.become(isPushed ? 'service' : 'publisher');
  const app = open(t, postgres && { postgres });
  const pubsub = new PubSub({ projectId: 'demo-project' });
  t.after(async () => {
    await Promise.all([postgres?.end(), pubsub.close()]);
    await stack.close();
  });
  assert.throws(() => app.subscribe('third', () => {}, { start: 'first' as never }), /"counter" or "lowest"/);
  const ran: Record<string, unknown[]> = {};
  for (const [name, start] of Object.entries(STARTS))
    app.subscribe(name, (message) => void (ran[name] ??= []).push(message.json()), { start });
  app.subscribe('plain', () => {});
  await publishChanges(app, [3, 4]);
  for (const sequence of ['1', '0'])
    await pubsub
      .topic('events')
      .publishMessage({ data: Buffer.from(sequence), attributes: { sequenceKey: 'k', sequence } });
  const describe = (): string => JSON.stringify([ran, app.problems]);
  await until(() => ran['third']?.length === 2 && ran['zero']?.length === 2, describe);
  assert.deepEqual(ran, { third: [3, 4], zero: [0, 1] });
  await until(
    async () => {
      await stack.current().clock.advance(60_000);
      return Object.values(ran).flat().length >= 8;
    },
    describe,
    200,
  );
  assert.deepEqual(ran, { counter: [3, 4], lowest: [3, 4], third: [3, 4], zero: [0, 1] });
  assert.match(app.problems.join('\n'), /Set "inOrder: true" for the subscriber "plain".*start: 'counter'/);
}

test('pushed subscribers join a stream that Firestore transactions have numbered', (t) =>
  assertSubscribersJoin(t, { isPushed: true }));

test('pulling subscribers join a stream that Postgres transactions have numbered', needsPostgres, (t) =>
  assertSubscribersJoin(t, { hasPostgres: true }),
);
