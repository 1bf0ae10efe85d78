import assert from 'node:assert/strict';
import { afterEach, test } from 'node:test';
import { compose } from '../core/compose.ts';
import type { Context } from '../core/handler.ts';
import { silent } from '../core/log.ts';
import { ack, type Outcome } from '../core/outcome.ts';
import type { Duration } from '../core/duration.ts';
import { PermanentError } from '../core/errors.ts';
import type { OutgoingMessage } from '../core/message.ts';
import { type MessageParts, outgoing } from '../publish/compose-message.ts';
import { virtualClock } from '../testing/virtual-clock.ts';
import { delay } from './delay.ts';
import { memoryTasks } from '../tasks/memory.ts';
import { MAX_HOP_MS } from '../tasks/timing.ts';

/** Each zone's January offset in minutes west of Greenwich, used to verify that the zone took effect. */
const ZONES = { UTC: 0, 'America/New_York': 300, 'Asia/Kolkata': -330 };
const PUBLISHED = Date.UTC(2026, 0, 1, 12);
const original = process.env['TZ'];

afterEach(() => {
  if (original === undefined) delete process.env['TZ'];
  else process.env['TZ'] = original;
});

/** Returns the outcome, and the schedule time if a task was created. */
async function deliver(attributes: Record<string, string>, skewMs = 0): Promise<readonly [Outcome, number?]> {
  const clock = virtualClock(PUBLISHED);
  const queue = memoryTasks({ clock });
  const ahead = { ...clock, now: () => clock.now() + skewMs };
  const handler = compose(
    async () => ack(),
    [delay(queue, { clock: ahead, topic: 'projects/p/topics/out' })],
  );
  const message = { id: '7', data: Buffer.from('x'), attributes, publishTime: new Date(PUBLISHED) };
  const context = { consumer: 'c', source: 's', log: silent } as unknown as Context;
  const outcome = await handler(message, context);
  const [task] = queue.created;
  return task === undefined ? [outcome] : [outcome, task.scheduleTimeMs];
}

/** Builds a message with the publisher-side helper `outgoing`. */
const publish = (parts: MessageParts): OutgoingMessage =>
  outgoing('out', { data: 'x', ...parts }, { clock: { now: () => PUBLISHED } });

for (const [zone, offset] of Object.entries(ZONES)) {
  const inZone = (): void => {
    process.env['TZ'] = zone;
    assert.equal(new Date(Date.UTC(2026, 0, 1)).getTimezoneOffset(), offset);
  };

  test(`B41: a message with an invalid delay or deliverAt is dead-lettered, with TZ=${zone}`, async () => {
    inZone();
    const delays = ['0x10', ' 60 ', '', 'NaN', 'Infinity', '60sec', 'P1M'];
    delays.push('1774661400000', '６０', '315360001', '999999999', 'null');
    for (const value of delays) {
      const [outcome, scheduled] = await deliver({ delay: value });
      assert.equal(outcome.kind, 'deadLetter', value);
      assert.throws(() => publish({ attributes: { delay: value } }), PermanentError, value);
      assert.match(
        String((outcome as { error: Error }).error.message),
        /^Attribute delay is .*\. Expected: /,
      );
      assert.equal(scheduled, undefined);
    }
    const times = ['2026-03-29T02:30:00', '2026-03-29', '2026-03-29 02:30:00', 'tomorrow', '20260329', ''];
    times.push(
      '2026-02-30T00:00:00Z',
      '2026-13-01T00:00:00Z',
      '9999-12-31T23:59:59Z',
      '2036-01-01T12:00:00Z',
    );
    for (const value of times) {
      const [outcome, scheduled] = await deliver({ deliverAt: value });
      assert.equal(outcome.kind, 'deadLetter', value);
      assert.throws(() => publish({ deliverAt: value }), PermanentError, value);
      assert.equal(scheduled, undefined);
    }
    assert.equal((await deliver({ delay: '60', deliverAt: '2026-03-29T02:30:00Z' }))[0].kind, 'deadLetter');
  });

  test(`B41: outgoing rejects invalid delays and converts a Date to deliverAt, with TZ=${zone}`, () => {
    inZone();
    for (const delay of [NaN, Infinity, 1_774_661_400_000, 315_360_001]) {
      assert.throws(() => publish({ delay }), PermanentError, String(delay));
    }
    for (const delay of ['P1Y', 'NaNs', ' 60s'] as unknown as Duration[]) {
      assert.throws(() => publish({ delay }), PermanentError, delay);
    }
    assert.throws(() => publish({ deliverAt: new Date(NaN) }), PermanentError);
    assert.equal(publish({ delay: '60s' }).attributes['delay'], '60');
    const deliverAt = new Date('2026-03-29T02:30:00+01:00');
    assert.equal(
      Date.parse(publish({ deliverAt }).attributes['deliverAt'] ?? ''),
      Date.UTC(2026, 2, 29, 1, 30),
    );
  });

  test(`B41: a valid delay or deliverAt gives the expected due time, with TZ=${zone}`, async () => {
    inZone();
    assert.deepEqual(await deliver({ delay: '0' }), [ack()]);
    assert.deepEqual(await deliver({}), [ack()]);
    assert.deepEqual(await deliver({ deliverAt: '1969-12-31T23:59:59Z' }), [ack()]);
    assert.deepEqual(await deliver({ deliverAt: '2025-12-31T23:00:00-05:00' }), [ack()]);
    assert.deepEqual(await deliver({ delay: '60000' }), [ack('scheduled'), PUBLISHED + 60_000_000]);
    for (const [text, instant] of [
      ['2026-01-02T02:30:00+01:00', Date.UTC(2026, 0, 2, 1, 30)],
      ['2026-01-18T02:30:00Z', Date.UTC(2026, 0, 18, 2, 30)],
      ['2026-01-18T02:30:00.0000001Z', Date.UTC(2026, 0, 18, 2, 30) + 1],
      ['2026-01-01T12:00:29.5Z', PUBLISHED + 29_500],
    ] as const) {
      assert.deepEqual(await deliver({ deliverAt: text }), [ack('scheduled'), instant], text);
    }
    // With an explicit offset, an hour that daylight saving time skips or repeats is unambiguous.
    for (const text of ['2026-03-29T02:30:00+01:00', '2026-10-25T02:30:00Z']) {
      assert.deepEqual(await deliver({ deliverAt: text }), [ack('scheduled'), PUBLISHED + MAX_HOP_MS], text);
    }
  });

  test(`B22: for a delay of 30 days or more, the first task is scheduled 23 days ahead, with TZ=${zone}`, async () => {
    inZone();
    // The queue enforces its 30-day limit with its own clock, regardless of the middleware's clock.
    for (const skewMs of [0, 5_000, 20 * 3_600_000]) {
      for (const seconds of [2_591_999, 2_592_000, 2_592_001, 7_776_000, 315_360_000]) {
        const [outcome, scheduled] = await deliver({ delay: String(seconds) }, skewMs);
        assert.deepEqual(outcome, ack('scheduled'));
        assert.equal(scheduled, PUBLISHED + MAX_HOP_MS);
      }
      const [, scheduled] = await deliver({ delay: String(23 * 86_400) }, skewMs);
      assert.equal(scheduled, PUBLISHED + 23 * 86_400_000);
    }
  });
}
