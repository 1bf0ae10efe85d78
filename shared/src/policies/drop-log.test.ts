import assert from 'node:assert/strict';
import { test } from 'node:test';
import { compose } from '../core/compose.ts';
import { identifierHash } from '../core/hash.ts';
import { handlerLog } from '../core/log.ts';
import { ack } from '../core/outcome.ts';
import { aContext, aMessage, memoryLog } from '../fixtures/deliveries.ts';
import { virtualClock } from '../testing/virtual-clock.ts';
import { expire, memoryThrottle, throttle } from './index.ts';

function start(log = memoryLog()) {
  const clock = virtualClock();
  const handler = compose(
    async () => ack(),
    [
      expire({ after: '5m', onExpired: 'ack' }),
      throttle(memoryThrottle({ clock }), { limit: 1, per: '1h', clock }),
    ],
  );
  let lastId = 0;
  const deliver = async (consumer, ageMs = 3_600_000) => {
    const id = String((lastId += 1));
    const message = aMessage(id, {
      dedupId: `code-${id}`,
      deliveryAttempt: 1,
      publishTime: new Date(clock.now() - ageMs),
    });
    return (await handler(message, aContext(clock, { consumer, log }))).reason;
  };
  return { clock, lines: log.lines, deliver };
}

test('a message that would expire before its throttle slot is logged with its hashed key', async () => {
  const { deliver, lines } = start();
  assert.deepEqual([await deliver('throttled', 0), await deliver('throttled', 0)], ['handled', 'expired']);
  assert.deepEqual(lines, [
    { level: 'info', message: 'expired', fields: { messageId: '2', dedupId: identifierHash('code-2') } },
  ]);
});

test('a backlog of 10,000 drops writes 100 lines a minute for its consumer', async () => {
  const { clock, deliver, lines } = start();
  for (let count = 0; count < 10_000; count += 1) await deliver('flooded');
  assert.equal(lines.length, 100);
  await deliver('not flooded');
  await clock.advance(59_999);
  await deliver('flooded');
  assert.equal(lines.length, 101);
  await clock.advance(1);
  await deliver('flooded');
  assert.equal(lines.length, 102);
});

test("an app's default log has no line for a drop", async () => {
  const { deliver, lines } = start({ ...handlerLog(), ...memoryLog() });
  assert.deepEqual([await deliver('default log'), lines], ['expired', []]);
});

test('a logger that throws does not change the outcome of a drop', async () => {
  const { deliver } = start({ ...memoryLog(), info: () => assert.fail('The log is closed.') });
  assert.equal(await deliver('closed log'), 'expired');
});
