import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silent, TransientError } from 'pubsub-guarantees';
import { handleWakeRequest } from './wake-endpoint.ts';

const overloaded = () => Promise.reject(new TransientError('STORE_UNAVAILABLE', 'Firestore is overloaded.'));

for (const [cause, consumer, wake, hasAdvice] of [
  ["another consumer's task", 'other', overloaded, true],
  ['an unknown stream', 'fifo', async () => ({ kind: 'unknown' }), true],
  ['an overloaded store', 'fifo', overloaded, false],
] as const) {
  test(`wake_refused ${hasAdvice ? 'names' : 'does not name'} WAKE_URL for ${cause}`, async () => {
    const lines: string[] = [];
    const log = { ...silent, error: (...line) => lines.push(JSON.stringify(line)) };
    const rawBody = Buffer.from(JSON.stringify({ v: 2, consumer, source: 's', key: 'k' }));
    await handleWakeRequest({ headers: {}, rawBody }, 'fifo', wake, log);
    assert.match(lines.join(), /wake_refused/);
    assert.equal(lines.join().includes('WAKE_URL'), hasAdvice);
  });
}
