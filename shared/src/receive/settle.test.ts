import assert from 'node:assert/strict';
import test from 'node:test';
import { ack, deadLetter, type Outcome, retry } from '../core/outcome.ts';
import { settle } from './settle.ts';

test('settle returns ack for an ack or a published dead letter, and nack for other outcomes', () => {
  const error = new Error('no');
  assert.equal(settle(ack()), 'ack');
  assert.equal(settle(ack('duplicate')), 'ack');
  assert.equal(settle({ kind: 'deadLetter', error, published: true }), 'ack');
  assert.equal(settle(deadLetter(error)), 'nack');
  assert.equal(settle(retry(error)), 'nack');
  assert.equal(settle(retry(error, '5s')), 'nack');
});

test('settle returns nack for an ack that still has messages to publish', () => {
  const message = { topic: 't', data: Buffer.from('x'), attributes: {} };
  assert.equal(settle(ack('handled', [message])), 'nack');
  assert.equal(settle({ kind: 'ack', reason: 'handled', publish: [] }), 'ack');
  // A JavaScript handler can set `publish` to any value.
  for (const publish of [null, 'text', {}, 1]) {
    assert.equal(settle({ kind: 'ack', reason: 'handled', publish } as unknown as Outcome), 'nack');
  }
});
