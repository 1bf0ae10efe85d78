/**
 * A relaunched dead letter keeps the version of its first publish, so it does not override newer requests for its key.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Message } from '#shared/core/message.ts';
import { play, reasonOf } from './play.ts';

const KEY = 'order/1';

/** Turns `fresh` into a relaunch of `first` by adding the original publish time. */
const again = (fresh: Message, first: Message): Message => ({
  ...fresh,
  attributes: { ...fresh.attributes, originPublishTime: first.publishTime.toISOString() },
});

test('a relaunched dead letter does not replace a newer schedule of its key', async () => {
  const { clock, deliver, message, published } = play();
  const old = message({ scheduleKey: KEY, delay: '600' }, 'old');
  await clock.advance(1_000);
  assert.equal(reasonOf(await deliver(message({ scheduleKey: KEY, delay: '600' }, 'new'))), 'scheduled');
  await clock.advance(1_000);
  const relaunched = again(message({ scheduleKey: KEY, delay: '600' }, 'old'), old);
  assert.equal(reasonOf(await deliver(relaunched)), 'stale');
  await clock.advance(3_600_000);
  assert.deepEqual(published(), ['new']);
});

test('a relaunched cancel does not cancel a newer schedule', async () => {
  const { clock, deliver, message, published } = play();
  const old = message({ scheduleKey: KEY, cancel: 'true' });
  await clock.advance(1_000);
  await deliver(message({ scheduleKey: KEY, delay: '600' }, 'new'));
  assert.equal(reasonOf(await deliver(again(message({ scheduleKey: KEY, cancel: 'true' }), old))), 'stale');
  await clock.advance(3_600_000);
  assert.deepEqual(published(), ['new']);
});

test('a relaunched message is scheduled again if its key has no newer schedule', async () => {
  const { clock, deliver, message, published, target } = play();
  const first = message({ scheduleKey: KEY, delay: '1' }, 'first');
  await deliver(first);
  await clock.advance(60_000);
  assert.deepEqual(published(), ['first']);
  const relaunched = again(message({ scheduleKey: KEY, delay: '1' }, 'again'), first);
  assert.equal(reasonOf(await deliver(relaunched)), 'scheduled');
  await clock.advance(60_000);
  assert.deepEqual(published(), ['first', 'again']);
  assert.equal(target.published[1]?.attributes['originPublishTime'], first.publishTime.toISOString());
});

test('an originPublishTime in the future does not make a message override later schedules', async () => {
  const { clock, deliver, message, published } = play();
  const claims = { originPublishTime: '2031-01-01T00:00:00Z' };
  await deliver(message({ scheduleKey: KEY, delay: '600', ...claims }, 'claims'));
  await clock.advance(1_000);
  assert.equal(reasonOf(await deliver(message({ scheduleKey: KEY, delay: '600' }, 'later'))), 'scheduled');
  await clock.advance(3_600_000);
  assert.deepEqual(published(), ['later']);
});

test('an originPublishTime that is invalid or the Unix epoch is ignored', async () => {
  const { clock, deliver, message, published } = play();
  await deliver(message({ scheduleKey: KEY, delay: '600' }, 'first'));
  for (const originPublishTime of ['yesterday', '1970-01-01T00:00:00Z', '']) {
    await clock.advance(1_000);
    const next = message({ scheduleKey: KEY, delay: '600', originPublishTime }, originPublishTime);
    assert.equal(reasonOf(await deliver(next)), 'scheduled', originPublishTime);
  }
  await clock.advance(3_600_000);
  assert.deepEqual(published(), ['']);
});
