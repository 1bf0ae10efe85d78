import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testServer } from '../pubsub/test-server.ts';

const parent = 'projects/test-project';

test('a gRPC error reaches the client even if its message contains half of a Unicode surrogate pair', async (t) => {
  const { call } = await testServer(t);
  const schema = { type: 'AVRO', definition: '😀' };
  await assert.rejects(call('ValidateSchema', { parent, schema }), { code: 3 });
});

test('an error status reaches the client even if it quotes input larger than the header limit', async (t) => {
  const { call } = await testServer(t);
  const long = '語'.repeat(100_000);
  await assert.rejects(call('GetTopic', { topic: long }), { code: 3 });
  const schema = { type: 'AVRO', definition: '{"type":"fixed","name":"F","size":2}' };
  const message = Buffer.from(JSON.stringify(long));
  await assert.rejects(call('ValidateMessage', { parent, schema, message, encoding: 'JSON' }), { code: 3 });
});
