import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Log, PermanentError, silent, TransientError } from 'pubsub-guarantees';
import type { Tailed } from 'pubsub-guarantees/outbox';
import { handleRowCreated } from './outbox-endpoint.ts';

const REQUEST = { headers: {}, rawBody: Buffer.from('event') };

async function answered(created: () => Promise<Tailed>) {
  const lines: string[] = [];
  const log: Log = {
    ...silent,
    error: (text, fields) => void lines.push(`${text}: ${String(fields?.['event'])}`),
    warn: (text) => void lines.push(text),
  };
  const { status, body } = await handleRowCreated(REQUEST, created, log);
  return { status, body: JSON.parse(body) as unknown, lines };
}

test('POST /outbox returns 200 if the row is published or left to another publisher', async () => {
  for (const outcome of ['sent', 'left'] as const) {
    assert.deepEqual(await answered(async () => outcome), { status: 200, body: { outcome }, lines: [] });
  }
});

test('POST /outbox returns 503 if the row cannot be read or published', async () => {
  assert.equal((await answered(async () => 'failed')).status, 503);
  const down = await answered(() => Promise.reject(new TransientError('STORE_UNAVAILABLE', 'down')));
  assert.deepEqual([down.status, down.lines.length], [503, 1]);
});

test('POST /outbox returns 400 and logs an error for an event that is not about an outbox row', async () => {
  const refused = await answered(() => Promise.reject(new PermanentError('EVENT_REFUSED', 'no event')));
  assert.deepEqual(refused, {
    status: 400,
    body: { error: 'no event' },
    lines: ['Rejected an event that is not about an outbox row.: outbox_event_refused'],
  });
});
