import assert from 'node:assert/strict';
import { test } from 'node:test';
import { contextFor } from '../core/context.ts';
import { storeUnavailable } from '../core/errors.ts';
import { type Log, silent } from '../core/log.ts';
import { ack } from '../core/outcome.ts';
import { memoryClaims, virtualClock } from '../testing/index.ts';
import type { ClaimStore } from './claim-store.ts';
import { dedup } from './dedup.ts';

async function deliver(failedCompletions: number) {
  const clock = virtualClock();
  const store = memoryClaims({ clock });
  let completions = 0;
  const complete: ClaimStore['complete'] = (held) =>
    ++completions <= failedCompletions ? Promise.reject(storeUnavailable('down')) : store.complete(held);
  const warnings: unknown[] = [];
  const log: Log = {
    ...silent,
    warn: (_text, { event, consumer, messageId } = {}) => void warnings.push([event, consumer, messageId]),
  };
  const handler = dedup({ ...store, complete }, { clock })(async () => ack());
  const message = { id: '17', data: Buffer.from('paid'), attributes: {}, publishTime: new Date(clock.now()) };
  const { kind } = await clock.until(
    handler(message, contextFor(clock, { consumer: 'billing', source: 's', log })),
  );
  return { kind, warnings };
}

test('a warning names a message whose finished work could not be recorded', async () => {
  assert.deepEqual(await deliver(Infinity), {
    kind: 'retry',
    warnings: [
      ['record_waiting', 'billing', '17'],
      ['dedup_unrecorded', 'billing', '17'],
    ],
  });
});

test('nothing is logged if a repeated completion succeeds', async () => {
  assert.deepEqual(await deliver(2), { kind: 'ack', warnings: [] });
});

for (const abortMs of [500, 5_800, 8_000])
  test(`a completion without a reply is sent again if a shutdown aborts its delivery after ${abortMs} ms`, async () => {
    const clock = virtualClock();
    const store = memoryClaims({ clock });
    let completions = 0;
    const complete = (held) => (++completions === 1 ? new Promise(() => {}) : store.complete(held));
    const handler = dedup({ ...store, complete }, { clock })(async () => ack());
    const message = {
      id: '17',
      data: Buffer.from('paid'),
      attributes: {},
      publishTime: new Date(clock.now()),
    };
    const shutdown = new AbortController();
    const outcome = handler(
      message,
      contextFor(clock, { consumer: 'billing', source: 's', signal: shutdown.signal }),
    );
    await clock.advance(abortMs);
    assert.equal(completions, 1);
    shutdown.abort();
    assert.equal((await clock.until(outcome)).kind, 'ack');
  });

test('finished work is recorded after an outage of 30 seconds, with one warning', async () => {
  assert.deepEqual(await deliver(30), { kind: 'ack', warnings: [['record_waiting', 'billing', '17']] });
});
