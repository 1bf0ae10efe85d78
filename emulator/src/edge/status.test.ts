import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testServer } from '../pubsub/test-server.ts';

const parent = 'projects/test-project';

test('a refusal arrives although its text quotes half of an emoji', async (t) => {
  const { call } = await testServer(t);
  const schema = { type: 'AVRO', definition: '😀' };
  await assert.rejects(call('ValidateSchema', { parent, schema }), { code: 3 });
});

test('a refusal arrives although it quotes more than headers can hold', async (t) => {
  const { call } = await testServer(t);
  const long = '語'.repeat(100_000);
  await assert.rejects(call('GetTopic', { topic: long }), { code: 3 });
  const schema = { type: 'AVRO', definition: '{"type":"fixed","name":"F","size":2}' };
  const message = Buffer.from(JSON.stringify(long));
  await assert.rejects(call('ValidateMessage', { parent, schema, message, encoding: 'JSON' }), { code: 3 });
});
