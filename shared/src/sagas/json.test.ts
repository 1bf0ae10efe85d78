import assert from 'node:assert/strict';
import { test } from 'node:test';
import { driver } from '../fixtures/saga-driver.ts';
import { decide, type Decision } from './decide.ts';
import { defineSaga } from './definition.ts';
import type { Instance } from './instance.ts';
import { readJsonText, parsePrintableJson } from './json.ts';
import { parseSettle } from './operations.ts';
import { done } from './participant.ts';

type Reply = Readonly<{ id: bigint; nanos: number }>;

type Replied = (data: unknown, reply: Reply) => unknown;

/** Runs a two-step saga whose first step receives `reply`. `storedAs` changes the instance before that. */
function decideReply(reply: string, replied: Replied, storedAs = (instance: Instance) => instance): Decision {
  const saga = defineSaga('order', { version: 1 })
    .pivot('charge', { topic: 'payments', do: () => ({}), replied })
    .retriable('ship', { topic: 'shipping', do: (data) => data });
  const play = driver(saga);
  play.start();
  const text = readJsonText({ data: Buffer.from(reply) });
  const event = { kind: 'reply', step: 'charge', action: 'do', outcome: 'done', reply: text } as const;
  return decide(saga, storedAs(play.instance()), event, play.instance().atMs);
}

const nextCommand = (...args: Parameters<typeof decideReply>): string | undefined =>
  decideReply(...args).commands[0]?.body;
const problemOf = (reply: string, replied: Replied): string =>
  decideReply(reply, replied).instance?.steps['charge']?.problem ?? '';

test('a 64-bit integer in a reply keeps its exact digits in the next command and when printed', () => {
  const reply = '{"id":9007199254740993,"other":820982911946154500}';
  assert.equal(
    nextCommand(reply, (_data, value) => value),
    reply,
  );
  assert.equal(JSON.stringify(parsePrintableJson(reply)), reply);
});

const NANOS = '{"id":9007199254740993,"nanos":1700000000123456789,"unused":1e999}';
const toSeconds: Replied = (_data, { nanos }) => Math.floor(nanos / 1e9);

test('arithmetic on a large integer parks the saga until the function converts it', () => {
  assert.match(problemOf(NANOS, toSeconds), /"replied" function of step charge.*Number\(\)/);
  assert.equal(
    nextCommand(NANOS, (_data, { id, nanos }) => [id, Math.floor(Number(nanos) / 1e9)]),
    '[9007199254740993,1700000000]',
  );
});

test('a Map or NaN is rejected in the start data, a reply, the data and a command', () => {
  for (const total of [new Map([['lamp', 2]]), NaN]) {
    const expected = { code: 'INVALID_DATA', message: /\.total is (?:a Map|NaN).*Convert it/ };
    const saga = defineSaga('order', { version: 1 }).retriable('ship', { topic: 'a', do: () => ({ total }) });
    assert.throws(() => saga.start('17', { total }, { topic: 'orders' }), expected);
    assert.throws(() => done({ total }), expected);
    assert.match(
      problemOf('{}', () => ({ total })),
      expected.message,
    );
    const { commands, instance } = driver(saga).start();
    assert.deepEqual(commands, []);
    assert.match(instance?.failure?.text ?? '', expected.message);
  }
});

test('an instance that was stored without exactJson continues with converted values', () => {
  const storedAs = (instance: Instance): Instance => ({ ...instance, exactJson: undefined as never });
  assert.equal(
    nextCommand(NANOS, (_data, { id }) => [id, NaN, new Map()], storedAs),
    '[9007199254740993,null,{}]',
  );
  assert.equal(nextCommand(NANOS, toSeconds, storedAs), '1700000000');
});

test('parseSettle replaces a lone surrogate in the reason and escapes it in the reply', () => {
  const call = { step: 'a', outcome: 'done', reason: 'cut \ud83d', reply: '"\ud83d"' };
  const { reason, reply } = parseSettle(JSON.stringify(call));
  assert.deepEqual([reason, reply], ['cut \ufffd', String.raw`"\ud83d"`]);
});
