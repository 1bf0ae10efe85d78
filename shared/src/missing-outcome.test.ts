/** Tests middleware that wraps a handler without `compose`, if that handler returns nothing. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { compose } from './core/compose.ts';
import { contextFor } from './core/context.ts';
import { codeOf } from './core/errors.ts';
import { outcomeOf } from './core/outcome.ts';
import { deadLettering } from './dead-letter/index.ts';
import { dedup } from './dedup/dedup.ts';
import { expire } from './policies/expire.ts';
import { publishing } from './publish/publishing.ts';
import { createNackBackoff } from './receive/nack-backoff.ts';
import { memoryClaims, memoryPublisher, virtualClock } from './testing/index.ts';

const clock = virtualClock();
const message = { id: '1', data: Buffer.from('a'), attributes: {}, publishTime: new Date(clock.now()) };
const run = (middleware) => middleware(async () => {})(message, contextFor(clock, { consumer: 'mail' }));

for (const [name, middleware] of Object.entries({
  dedup: dedup(memoryClaims({ clock }), { clock }),
  deadLettering: deadLettering(memoryPublisher(), 'dead'),
  publishing: publishing(memoryPublisher()),
})) {
  test(`${name} fails each delivery with NO_OUTCOME`, async () => {
    for (const _delivery of [1, 2]) {
      const { kind, error } = await clock.until(run(middleware).catch(outcomeOf));
      assert.deepEqual([kind, codeOf(error)], ['retry', 'NO_OUTCOME']);
    }
  });
}

test('a middleware that does not read the outcome passes the missing outcome on', async () => {
  assert.equal(await run(expire({ after: '1h' })), undefined);
});

test('a missing outcome inside a directly applied middleware does not count toward stopping a receiver', async () => {
  const backoff = createNackBackoff({}, 60_000);
  backoff.failed('direct', await run(dedup(memoryClaims({ clock }), { clock })), 60_000);
  backoff.failed('composed', await run((next) => compose(next, [])), 60_000);
  assert.deepEqual([backoff.noOutcomes('direct'), backoff.noOutcomes('composed')], [0, 1]);
});

test('a returned failure keeps its meaning, and does not count toward stopping a receiver', async () => {
  const backoff = createNackBackoff({}, 60_000);
  const error = new Error('down');
  const returning = (value) => run(() => compose(async () => value, []));
  assert.deepEqual(await returning(error), { kind: 'retry', error });
  const refusal = await returning(['sent', error]);
  backoff.failed('refused', refusal, 60_000);
  assert.deepEqual([refusal.kind, backoff.noOutcomes('refused')], ['deadLetter', 0]);
});
