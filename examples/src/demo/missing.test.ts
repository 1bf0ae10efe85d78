import assert from 'node:assert/strict';
import { test } from 'node:test';
import { missingOf } from './missing.ts';
import type { Published } from './observed.ts';
import { traceAll } from './trace.ts';

const step = (number: number): Published => ({
  event: {
    line: number,
    topic: 'fifo-in',
    publisher: 'p1',
    afterMs: 0,
    data: Buffer.from(`${number}`),
    attributes: { sequence: String(number), sequenceKey: 'k' },
  },
  messageId: `m${number}`,
});
const missing = (published: Published[], deadLetters: Published[] = []) => {
  const deadLettered = deadLetters.map(({ event }) => ({
    messageId: 'd',
    data: event.data,
    attributes: event.attributes,
  }));
  return missingOf(traceAll({ published, arrivals: [], deadLetters: deadLettered }).traces);
};

test('the demo keeps waiting for an ordered message if the event file contains its predecessor', () => {
  assert.deepEqual(
    missing([step(2), step(1)]).map(({ hopeless }) => hopeless),
    [false, false],
  );
});

test("the demo names the missing sequence number if the event file lacks a message's predecessor", () => {
  const [one, three] = missing([step(1), step(3)]);
  assert.equal(one?.hopeless, false);
  assert.equal(three?.hopeless, true);
  assert.match(three?.text ?? '', /held, key "k" waits for number 2, which the file does not publish/);
});

test('the demo stops waiting for an ordered message whose predecessor was dead-lettered', () => {
  const two = step(2);
  const texts = missing([step(1), two, step(3)], [two]).map(({ hopeless }) => hopeless);
  assert.deepEqual(texts, [false, true]);
});

test('a stream that starts at 5 is reported as waiting for number 1', () => {
  assert.match(missing([step(5)])[0]?.text ?? '', /waits for number 1/);
});
