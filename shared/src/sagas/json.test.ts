import assert from 'node:assert/strict';
import { test } from 'node:test';
import { driver } from '../fixtures/saga-driver.ts';
import { defineSaga } from './definition.ts';
import { readJsonText, parsePrintableJson } from './json.ts';
import { parseSettle } from './operations.ts';

type Reply = Readonly<{ id: bigint; nanos: number }>;

/** Runs a two-step saga whose first step receives `reply`. Returns the body of the command for the second step. */
function nextCommand(reply: string, replied: (data: unknown, reply: Reply) => unknown): string | undefined {
  const saga = defineSaga('order', { version: 1 })
    .pivot('charge', { topic: 'payments', do: () => ({}), replied })
    .retriable('ship', { topic: 'shipping', do: (data) => data });
  const play = driver(saga);
  play.start();
  return play.reply('charge', 'done', 'do', readJsonText({ data: Buffer.from(reply) })).commands[0]?.body;
}

test('a 64-bit integer in a reply keeps its exact digits in the next command and when printed', () => {
  const reply = '{"id":9007199254740993,"other":820982911946154500}';
  assert.equal(
    nextCommand(reply, (_data, value) => value),
    reply,
  );
  assert.equal(
    nextCommand(reply, (_data, { id }) => [id, NaN]),
    '[9007199254740993,null]',
  );
  assert.equal(JSON.stringify(parsePrintableJson(reply)), reply);
});

test('a step function that does arithmetic on a large integer receives a number instead of a bigint', () => {
  const reply = '{"nanos":1700000000123456789,"unused":1e999}';
  assert.equal(
    nextCommand(reply, (_data, { nanos }) => Math.floor(nanos / 1e9)),
    '1700000000',
  );
});

test('parseSettle replaces a lone surrogate in the reason and escapes it in the reply', () => {
  const call = { step: 'a', outcome: 'done', reason: 'cut \ud83d', reply: '"\ud83d"' };
  const { reason, reply } = parseSettle(JSON.stringify(call));
  assert.deepEqual([reason, reply], ['cut \ufffd', String.raw`"\ud83d"`]);
});
