/** Tests changes of a schedule that have the same first publish time, while message IDs fall between requests. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Attributes, Message } from '#shared/core/message.ts';
import { play, START } from './play.ts';

const TIED = { scheduleKey: 'cart', originPublishTime: new Date(START).toISOString() };
const REMINDER = { ...TIED, delay: '600' };
const CANCELLATION = { ...TIED, cancel: 'true' };

/** Publishes the changes one after another, and delivers them in `order`. */
async function countDeliveries(
  changes: readonly Attributes[],
  order: readonly number[],
  fields: Partial<Message> = {},
) {
  const { clock, deliver, message, published } = play();
  await clock.advance(1_000);
  for (const index of order)
    await deliver({
      ...message(changes[index]!),
      id: `${900 - index}`,
      publishTime: new Date(START + index),
      ...fields,
    });
  await clock.advance(700_000);
  return published().length;
}

for (const hasOwnId of [false, true]) {
  test(`a reminder with ${hasOwnId ? 'its own' : 'a generated'} dedupId can be snoozed with copied attributes`, async () => {
    const { clock, deliver, message, target, published } = play();
    const ids = ['904', '903', '902', '901'];
    for (const id of ids) {
      const copied = { ...target.published.at(-1)?.attributes, ...(hasOwnId && { dedupId: id }) };
      await deliver({ ...message({ ...copied, scheduleKey: 'cart', delay: '600' }, id), id });
      await clock.advance(601_000);
    }
    assert.deepEqual(published(), ids);
  });
}

test('the later publish wins a tie in either order of arrival', async () => {
  for (const order of [
    [0, 1, 0],
    [1, 0, 1],
  ]) {
    assert.equal(await countDeliveries([CANCELLATION, REMINDER], order), 1);
    assert.equal(await countDeliveries([REMINDER, CANCELLATION], order), 0);
  }
});

test('a cancellation with the higher first ID wins, whichever message is forwarded first', async () => {
  const changes = [
    { ...REMINDER, originMessageId: '100' },
    { ...CANCELLATION, originMessageId: '101' },
  ];
  assert.equal(await countDeliveries(changes, [0, 1]), 0);
  assert.equal(await countDeliveries(changes.toReversed(), [0, 1]), 0);
});

test('an assumed publish time does not break a tie', async () => {
  assert.equal(await countDeliveries([CANCELLATION, REMINDER], [0, 1], { assumedPublishTime: 'not set' }), 0);
});

test('a retry through the return topic wins a tie against a forwarded message with a higher first ID', async () => {
  const { clock, deliver, handle, message, published } = play();
  await deliver(message({ ...CANCELLATION, originMessageId: '101' }));
  await clock.advance(1_000);
  await handle(message({ ...REMINDER, originMessageId: '100' }, 'retry'), { isReturn: true });
  await clock.advance(700_000);
  assert.deepEqual(published(), ['retry']);
});
