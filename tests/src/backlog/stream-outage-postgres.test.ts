/** A subscriber's streams, on virtual time, outlast an outage of the real Postgres that their handler writes to. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PermanentError } from '#shared/core/errors.ts';
import { silent } from '#shared/core/log.ts';
import { needsPostgres } from '../support/postgres-server.ts';
import { deploy } from './deployment.ts';
import { startDatabase, STEP_MS } from './own-database.ts';

const KEYS = Array.from({ length: 100 }, (_, index) => `account-${index}`);
const MINUTE = 60_000;

for (const { isPushed, onPoison } of [
  { isPushed: false, onPoison: 'block' },
  { isPushed: true, onPoison: 'skip' },
] as const) {
  const title = `100 busy streams continue after an outage of ten minutes (${isPushed ? 'push' : 'pull'}, ${onPoison})`;
  test(title, needsPostgres, async (t) => {
    const database = await startDatabase(t);
    const events = new Set<unknown>();
    let invalidRuns = 0;
    const { clock, publish, seen, readStream } = deploy({
      entry: { inOrder: true },
      isPushed,
      options: { onPoison },
      log: { ...silent, error: (_text, fields) => void events.add(fields?.['event']) },
      handler: () => async (message) => {
        const { key, number } = message.json();
        if (key === 'invalid') {
          invalidRuns += 1;
          throw new PermanentError('NO_ACCOUNT', 'The account does not exist.');
        }
        await database.insert(key, number);
      },
    });
    const change = (number: number, keys = KEYS): void => {
      for (const key of keys)
        void publish(JSON.stringify({ key, number }), { sequenceKey: key, sequence: String(number) });
    };
    const advance = (durationMs: number) => database.advance(clock, durationMs);

    change(1);
    await advance(MINUTE);
    await database.lock();
    change(2);
    change(3);
    await clock.advance(STEP_MS);
    assert.ok(database.queries.size > 0, 'the server must die under running handlers');
    await database.kill();
    await advance(2 * STEP_MS);
    await database.startRecovery();
    await advance(10 * MINUTE);
    change(4);
    await advance(STEP_MS);
    assert.ok(events.has('order_blocked'), 'the outage must open an alert');
    if (onPoison === 'block') change(1, ['invalid']);
    await database.endRecovery();
    await advance(3 * MINUTE);

    const { rows } = await database.pool.query(
      'select key, array_agg(number order by id) as numbers from changes group by key',
    );
    assert.deepEqual(
      Object.fromEntries(rows.map(({ key, numbers }) => [key, numbers])),
      Object.fromEntries(KEYS.map((key) => [key, [1, 2, 3, 4]])),
    );
    assert.equal(seen.deadLetters, 0);
    if (onPoison === 'skip') return;
    const { state } = await readStream('invalid');
    assert.deepEqual(
      [invalidRuns, state?.blocked?.code],
      [1, 'NO_ACCOUNT'],
      'a PermanentError must stop its stream',
    );
  });
}
