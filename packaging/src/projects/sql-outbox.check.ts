/**
 * Tests the outbox without the Node library: psql and Python insert rows, the packed `outbox relay` command publishes
 * them, and Google's client receives them.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Message, PubSub } from '@google-cloud/pubsub';
import { postgresBinaries, startPostgres, startStack } from 'pubsub-guarantees-emulator';
import { startProgram } from '../npm/program.ts';
import { env, installProject, run } from './project.ts';

const BIN = 'node_modules/.bin/pubsub-guarantees';
const PROJECT = 'demo-project';
const WRITERS = ['a', 'b', 'c', 'd'];
const COMMITTED_STEPS = Array.from({ length: 150 }, (_, step) => step).filter((step) => step % 6 !== 5);

type Event = Readonly<{ writer: string; step: number; version?: number }>;
const eventOf = ({ data }: Message): Event => JSON.parse(data.toString()) as Event;
const oneTo = (length: number): number[] => Array.from({ length }, (_, index) => index + 1);

test('1,000 rows from psql and Python arrive in order per aggregate, with no gap', async (t) => {
  const [binaries] = postgresBinaries();
  if (binaries === undefined || spawnSync('python3', ['-c', 'import psycopg']).status !== 0)
    return t.skip('needs Postgres, and python3 with psycopg');
  const cwd = await installProject(t, 'sql-outbox');
  if (cwd === undefined) return;
  const [postgres, stack] = await Promise.all([startPostgres(binaries), startStack()]);
  const pubsub = new PubSub({ projectId: PROJECT, apiEndpoint: stack.addresses.pubsub });
  const [topic] = await pubsub.createTopic('order');
  const [subscription] = await topic.createSubscription('reader', { enableMessageOrdering: true });
  t.after(async () => {
    await subscription.close();
    await pubsub.close();
    await Promise.all([stack.close(), postgres.close()]);
  });
  const received: Message[] = [];
  subscription.on('message', (message: Message) => {
    received.push(message);
    message.ack();
  });

  const { user, host, port, database } = postgres.config;
  const url = `postgresql://${user}@${host}:${port}/${database}`;
  const variables = { DATABASE_URL: url, PUBSUB_EMULATOR_HOST: stack.addresses.pubsub };
  const psql = (...args: string[]): Promise<string> =>
    run(cwd, 'psql', ['-XqAt', '-v', 'ON_ERROR_STOP=1', ...args, url]);
  await psql('-c', await run(cwd, BIN, ['outbox', 'migrate', '--print']));
  await psql('-c', 'create table orders as select id, 0 as version from generate_series(0, 9) id');
  const relay = startProgram(t, [BIN, 'outbox', 'relay', '--project', PROJECT, '--interval', '200ms'], {
    cwd,
    env: { ...env, ...variables },
  });
  await Promise.all(
    WRITERS.flatMap((name) => [
      psql('-v', `writer=psql-${name}`, '-f', 'write.sql'),
      run(cwd, 'python3', ['write.py', `python-${name}`], variables),
    ]),
  );
  for (let tries = 0; received.length < 1_000 && !relay.hasEnded() && tries < 1_200; tries += 1)
    await sleep(100);
  await relay.stop();

  assert.equal(received.length, 1_000, relay.errors());
  assert.equal(await psql('-c', 'select count(*), min(state) from outbox.outbox_row'), '1000|1\n');
  const streams = Map.groupBy(received, ({ attributes }) => attributes['sequenceKey']);
  assert.equal(streams.size, 10);
  for (const [key, messages] of streams) {
    assert.deepEqual(
      messages.map(({ attributes }) => Number(attributes['sequence'])),
      oneTo(messages.length),
    );
    const events = messages.map(eventOf);
    const versions = events.flatMap(({ version }) => version ?? []);
    assert.deepEqual(versions, oneTo(versions.length), 'events arrive in the order of their commits');
    const expected = COMMITTED_STEPS.filter((step) => key === `order:${step % 10}`);
    const byWriter = Map.groupBy(events, ({ writer }) => writer);
    assert.equal(byWriter.size, WRITERS.length * 2);
    for (const own of byWriter.values())
      assert.deepEqual(
        own.map(({ step }) => step),
        expected,
      );
  }
});
