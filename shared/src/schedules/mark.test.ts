import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SCHEDULE_MARK } from '../core/own-attributes.ts';
import { contentHash } from '../order/stream/stored-form.ts';
import { entryIdOf, publishingEntryIdOf, withForwardedMark } from './mark.ts';

const [OWN_ID, OTHER_ID] = ['a'.repeat(43), 'b'.repeat(43)];
const message = { id: '1', data: Buffer.from('x'), attributes: { dedupId: 'd' }, publishTime: new Date(0) };
const marked = withForwardedMark(message, OTHER_ID, 'd');

test("a function's mark names its entry for Desk, but lets no cancellation stop a retry", () => {
  assert.deepEqual(
    [publishingEntryIdOf(marked.attributes), entryIdOf(marked.attributes)],
    [OTHER_ID, undefined],
  );
});

test("an occurrence keeps its own entry if 0.15.0 stored its schedule with a copy of a function's mark", () => {
  const dueTime = '2030-01-01T00:00:00.000Z';
  const attributes = {
    [SCHEDULE_MARK]: marked.attributes[SCHEDULE_MARK],
    dedupId: `${OWN_ID}/${dueTime}`,
    deliveredAfter: dueTime,
  };
  assert.deepEqual([entryIdOf(attributes), publishingEntryIdOf(attributes)], [OWN_ID, OWN_ID]);
});

test('a mark does not make the copy of a numbered message a conflict', () => {
  assert.equal(contentHash(marked), contentHash(message));
});
