import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import type { Doc } from '../values/doc.ts';
import { compareEntries, type Entry, indexEntryOf, type Order } from './entries.ts';
import { NAME_FIELD } from '../values/field-path.ts';
import { parseDocument } from '../values/names.ts';
import { sortedEntries } from './sorted-entries.ts';
import { fieldsOf } from '../values/values.ts';

const ROOT = 'projects/p/databases/d';
const ORDERS: readonly Order[] = [
  { path: ['n'], sign: 1 },
  { path: [NAME_FIELD], sign: 1 },
];

function docOf(id: number, n: number): Doc {
  const name = parseDocument(`${ROOT}/documents/c/d${id}`, ROOT);
  const fields = fieldsOf([['n', { valueType: 'integerValue', integerValue: String(n) }]]);
  return { name, fields, createTime: 1, updateTime: 1 };
}

function entryOf(id: number, n: number): Entry {
  const entry = indexEntryOf(ORDERS, docOf(id, n));
  assert.ok(entry !== undefined);
  return entry;
}

const compare = (a: Entry, b: Entry): number => compareEntries(a, b, ORDERS);

describe('sortedEntries keeps index entries in order and moves few of them on an insert or removal', () => {
  test('iteration from any position matches a sorted array after random inserts and removals', () => {
    const ids = fc.uniqueArray(fc.nat(60), { maxLength: 60 });
    // Each ID is toggled in turn: it is removed if present and inserted otherwise.
    const turns = fc.array(fc.nat(60), { maxLength: 200 });
    fc.assert(
      fc.property(fc.integer({ min: 2, max: 6 }), ids, turns, fc.nat(10), (longest, first, turns, from) => {
        const expected = new Map(first.map((id) => [id, entryOf(id, id % 9)]));
        const inOrder = (): readonly Entry[] => [...expected.values()].sort(compare);
        const entries = sortedEntries(ORDERS, longest);
        for (const entry of expected.values()) entries.insert(entry);
        const bound = entryOf(30, from);
        const isBefore = (entry: Entry): boolean => compare(entry, bound) < 0;
        for (const id of turns) {
          const known = expected.get(id);
          const entry = known ?? entryOf(id, id % 9);
          if (known === undefined) entries.insert(entry);
          else entries.remove(entryOf(id, id % 9));
          if (known === undefined) expected.set(id, entry);
          else expected.delete(id);
        }
        assert.deepEqual([...entries.from(() => false)], inOrder());
        assert.deepEqual(
          [...entries.from(isBefore)],
          inOrder().filter((entry) => !isBefore(entry)),
        );
        assert.deepEqual([...entries.from(() => true)], []);
      }),
    );
  });

  test('inserting or removing an index entry shifts at most 512 array elements in a list of 20,000', () => {
    const count = 20_000;
    const numbered = Array.from({ length: count }, (_, i) => entryOf(i, i));
    const entries = sortedEntries(ORDERS);
    for (const [i, entry] of numbered.entries()) {
      entries.insert(entry);
      if (i % 1_000 === 0) assert.ok(entries.maxMovesPerWrite() <= 512);
    }
    // Use the entries as a queue: insert at the back and remove from the front.
    for (const [i, entry] of numbered.entries()) {
      entries.insert(entryOf(count + i, count + i));
      entries.remove(entry);
      if (i % 1_000 === 0) assert.ok(entries.maxMovesPerWrite() <= 512);
    }
    assert.equal([...entries.from(() => false)].length, count);
  });
});
