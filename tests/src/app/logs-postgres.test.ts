/** What the default log of a deployed app shows of failures, of a handler's own lines and of schema mistakes. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { Pool } from 'pg';
import { defineSaga, guarantees, PermanentError, retry } from 'pubsub-guarantees/app';
import { startProject, until } from 'pubsub-guarantees-emulator';
import { z } from 'zod';
import { needsPostgres } from '../support/postgres-server.ts';

const CONFIG = `stores: { postgres: {} }
topics: { payments: {} }
subscribers:
  chatty: { topic: chatty, later: true }
  mail: { topic: mail, later: true }
  final: { topic: final, retry: { after: [1s] } }
  ledger: { topic: ledger, inOrder: true }
  trip: { topic: trip, later: true }
  hotel: { topic: hotel }
  selected: { topic: selected, once: true }
`;

const brokenCall = (): Error => new Error('outer', { cause: new RangeError('redis://:hunter2@cache') });
const fail = (): never => {
  throw brokenCall();
};

test('the default log', needsPostgres, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'logs-'));
  const config = join(folder, 'pubsub-guarantees.yaml');
  writeFileSync(config, CONFIG);
  const project = await startProject({ config });
  const postgres = new Pool({ connectionString: process.env.DATABASE_URL }).on('error', () => {});
  t.after(async () => {
    await project.close();
    await postgres.end();
    rmSync(folder, { recursive: true });
  });
  const lines: Record<string, string>[] = [];
  t.mock.method(console, 'error', (line: string) => line.startsWith('{') && lines.push(JSON.parse(line)));
  t.beforeEach(() => void lines.splice(0));
  // Without this variable, the app writes JSON lines as in a deployment.
  delete process.env.LOCAL_STACK_CONTROL;
  const payment = z.object({ id: z.string().default(() => crypto.randomUUID()), at: z.date().optional() });
  const app = guarantees({
    postgres,
    schemas: { payments: payment, refund: payment },
    subscribers: { selected: { select: { dedupId: fail } } },
  });
  async function assertReported(name: string, value: string): Promise<Record<string, string>> {
    await until(() => lines.some((line) => line[name] === value));
    const line = lines.find((candidate) => candidate[name] === value)!;
    assert.match(line.stack_trace!, /Error: outer\n +at brokenCall .*Caused by: RangeError: redis/s);
    assert.doesNotMatch(JSON.stringify(lines), /hunter2/);
    return line;
  }

  await t.test("has a handler's lines with any values, and no routine line of the library", async () => {
    const circular: unknown[] = [];
    circular.push(circular);
    app.subscribe('chatty', (_message, { log }) => {
      log.info('charged', { id: 2n ** 60n, nested: { error: new Error('no') }, message: 'mine', circular });
      log.error('failed', brokenCall());
    });
    await app.publish('chatty', 1, { delay: '1s' });
    await assertReported('message', 'failed');
    assert.deepEqual(lines.filter(({ event }) => event !== 'receiver_started').slice(0, -1), [
      {
        severity: 'INFO',
        message: 'charged',
        messageField: 'mine',
        id: '1152921504606846976',
        nested: { error: 'no' },
        circular: 'an array of length 1',
      },
    ]);
  });

  await t.test('has one warning for a requested retry, with the next time', async () => {
    app.subscribe('mail', () => retry(brokenCall(), '2h'));
    await app.publish('mail', 1);
    const { severity, retryAt } = await assertReported('event', 'retry_requested');
    assert.equal(severity, 'WARNING');
    assert.equal(Math.round((Date.parse(retryAt!) - Date.now()) / 600_000), 12);
    assert.deepEqual(
      lines.map(({ event }) => event),
      ['receiver_started', 'retry_requested'],
    );
  });

  await t.test('has the stack of a final failure, a blocked stream and a selector', async () => {
    app.subscribe('final', fail);
    app.subscribe('selected', () => {});
    app.subscribe('ledger', () => Promise.reject(new PermanentError('BAD', 'bad', { cause: brokenCall() })));
    await app.publish('final', 1);
    await app.publish('selected', 1);
    await app.publish('ledger', 1, { sequenceKey: 'a', sequence: 1 });
    await assertReported('code', 'RETRIES_EXHAUSTED');
    await assertReported('code', 'SELECTOR_FAILED');
    await assertReported('event', 'order_blocked');
    assert.match(project.deadLetters('final')[0]!.attributes.deadLetterError!, /:\[masked\]@/);
  });

  await t.test("has a job's lines and stack, and the stored error is masked", async () => {
    app.job('export', (_job, { log }) => (log.info('exporting'), retry(brokenCall(), '1ms')));
    await app.enqueue('export', 1, { maxAttempts: 2 });
    await assertReported('event', 'job_failed');
    await assertReported('event', 'job_dead');
    assert.ok(lines.some(({ message }) => message === 'exporting'));
    const { rows } = await postgres.query('select d::text as row from jobs.job_dead d');
    assert.match(rows[0].row, /outer: redis:\/\/:\[masked\]@cache/);
  });

  await t.test(
    'warns once about an added field, and explains a rejected field and a rejected Date',
    async () => {
      for (const [name, send] of [
        ['payments', app.publish],
        ['refund', app.enqueue],
      ] as const) {
        const warnings = () => lines.map(({ message }) => message!).filter((text) => text.includes(name));
        await send(name, { id: 'chosen' });
        assert.deepEqual(warnings(), []);
        await assert.rejects(send(name, { card: '4242' }), { message: /card is not in the schema/ });
        await send(name, {});
        await send(name, {});
        assert.deepEqual(
          warnings().map((text) => /adds \w+/.exec(text)?.[0]),
          ['adds id'],
        );
        await assert.rejects(send(name, { at: new Date() }), {
          code: 'INVALID_DATA',
          message: new RegExp(`"${name}".*z.coerce`),
        });
        await assert.rejects(send(name, { id: 1 }), new RegExp(`"${name}".$`));
      }
    },
  );

  await t.test("has the stack of a saga's definition and of its step", async () => {
    const trip = defineSaga<boolean>('trip', { version: 1, deadline: '30m' }).pivot('book', {
      topic: 'hotel',
      do: (isValid) => isValid || fail(),
    });
    const trips = app.saga(trip, { book: { call: fail } });
    await trips.start('a', false);
    await assertReported('event', 'saga_parked');
    await trips.start('b', true);
    await assertReported('outcome', 'retry');
  });
});
