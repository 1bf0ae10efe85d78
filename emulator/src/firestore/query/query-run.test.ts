import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import fc from 'fast-check';
import { manualClock } from '../../time/manual-clock.ts';
import { runAtOnce } from '../../collections/steps.ts';
import { database } from '../database/database.ts';
import type { Doc } from '../values/doc.ts';
import { documents, type View } from '../storage/documents.ts';
import { parseDocument } from '../values/names.ts';
import { readQuery } from '../api/queries.ts';
import { parseQuery, type WireQuery } from './query.ts';
import { rangesOverlap, rangeOf, runQuery, indexRangesOf } from './query-run.ts';
import { IDLE_TIMEOUT_MS } from '../database/transactions.ts';
import { arrayOf, fieldsOf, type Value } from '../values/values.ts';

const root = 'projects/p/databases/d';
const integer = (n: number) => ({ valueType: 'integerValue' as const, integerValue: String(n) });
const nameOf = (i: number) =>
  parseDocument(`${root}/documents/${i % 20 === 0 ? `p/${i}/` : ''}c/d${i}`, root);

const everything: WireQuery = {
  select: null,
  from: [{ collectionId: 'c', allDescendants: false }],
  where: null,
  orderBy: [],
  startAt: null,
  endAt: null,
  offset: 0,
  limit: null,
};
const field = (fieldPath: string, op: string, n: number | Value) => ({
  filterType: 'fieldFilter',
  fieldFilter: { field: { fieldPath }, op, value: typeof n === 'number' ? integer(n) : n },
});
const integers = (all: readonly number[]) => arrayOf(all.map(integer));
const names = (all: readonly number[]) =>
  arrayOf(all.map((i) => ({ valueType: 'referenceValue', referenceValue: nameOf(i).full })));
const parse = (wire: Partial<WireQuery>) => parseQuery({ ...everything, ...wire }, `${root}/documents`, root);

const order = fc.record({
  field: fc.record({ fieldPath: fc.constantFrom('n', 'm') }),
  direction: fc.constantFrom('ASCENDING', 'DESCENDING'),
});
const cursor = fc.option(fc.record({ values: fc.tuple(fc.nat(9).map(integer)), before: fc.boolean() }), {
  freq: 2,
});
const comparison = fc
  .tuple(
    fc.constantFrom('n', 'm'),
    fc.constantFrom('EQUAL', 'GREATER_THAN', 'GREATER_THAN_OR_EQUAL', 'LESS_THAN', 'LESS_THAN_OR_EQUAL'),
    fc.nat(5),
  )
  .map((parts) => field(...parts));
const some = fc.array(fc.nat(5), { minLength: 1, maxLength: 3 });
const condition = fc.oneof(
  { arbitrary: comparison, weight: 4 },
  some.map((all) => field('n', 'IN', integers(all))),
  some.map((all) => field('__name__', 'IN', names(all))),
);
const onElements = fc.oneof(
  fc.nat(5).map((n) => field('both', 'ARRAY_CONTAINS', n)),
  some.map((all) => field('both', 'ARRAY_CONTAINS_ANY', integers(all))),
);
const query = fc.record({
  from: fc.tuple(fc.record({ collectionId: fc.constant('c'), allDescendants: fc.boolean() })),
  where: fc.option(
    fc.record({
      filterType: fc.constant('compositeFilter'),
      compositeFilter: fc.record({
        op: fc.constantFrom('AND', 'AND', 'OR'),
        filters: fc
          .tuple(fc.oneof(condition, onElements), fc.array(condition, { maxLength: 2 }))
          .map((all) => all.flat()),
      }),
    }),
  ),
  orderBy: fc.uniqueArray(order, { minLength: 1, maxLength: 2, selector: (each) => each.field.fieldPath }),
  startAt: cursor,
  endAt: cursor,
  offset: fc.nat(5),
  limit: fc.option(fc.record({ value: fc.nat(20) }), { freq: 2 }),
});
const change = fc.record({ i: fc.nat(260), n: fc.option(fc.nat(9)), m: fc.option(fc.nat(3)) });

describe('a query that uses an index reads only the matching documents and gives the same result as a scan', () => {
  test('an index returns the same results as a scan, also in a snapshot, despite writes during its build', () => {
    fc.assert(
      fc.property(
        fc.array(query, { minLength: 1, maxLength: 4 }),
        fc.array(change, { maxLength: 60, size: 'max' }),
        fc.nat(40),
        (queries, changes, built) => {
          const store = documents();
          const put = (i: number, n: number | null, m: number | null): void => {
            const name = nameOf(i);
            const fields = fieldsOf([
              ...(n === null ? [] : [['n', integer(n)] as const]),
              ...(m === null ? [] : [['m', integer(m)] as const]),
              ['both', n === null || m === null ? integer(1) : integers([n, m])],
            ]);
            // Without either field the document is deleted.
            const after: Doc | undefined =
              n === null && m === null ? undefined : { name, fields, createTime: 1, updateTime: 1 };
            store.apply([{ name, before: store.get(name), after }]);
          };
          for (let i = 0; i < 250; i++) put(i, (i * 7) % 10, i % 4);
          const parsed = queries.map(parse);
          const found = (view: View) => parsed.map((each) => runQuery(view, each).docs);
          const scanned = () => found({ ...store, ordered: () => undefined });
          const [snapshot, before] = [store.snapshot(), scanned()];
          const stretches = parsed.flatMap((each) => indexRangesOf(store, each));
          // Applies the changes twice, the second time with `n` and `m` swapped, so that documents change again later
          // in the index build.
          for (const { i, n, m } of [
            ...changes,
            ...changes.map((each) => ({ ...each, n: each.m, m: each.n })),
          ]) {
            for (const { index } of stretches) index.build(built);
            put(i, n, m);
          }
          assert.deepEqual(found(store), scanned());
          assert.deepEqual(found(snapshot), before);
        },
      ),
      { numRuns: 60 },
    );
  });

  test('equality, range, array, IN and OR filters read only the matching documents from an index', () => {
    const store = documents();
    for (let i = 0; i < 1_000; i++) {
      const after = {
        name: nameOf(i),
        fields: fieldsOf([
          ['n', integer(i)],
          ['all', integers([i, i, -1])],
        ]),
        createTime: 1,
        updateTime: 1,
      };
      store.apply([{ name: after.name, before: undefined, after }]);
    }
    const filters = [
      field('n', 'EQUAL', 501),
      field('n', 'IN', integers([501, 1_501])),
      field('__name__', 'IN', names([501, 1_501])),
      field('all', 'ARRAY_CONTAINS', 501),
      field('all', 'ARRAY_CONTAINS_ANY', integers([501, 1_501])),
    ];
    const any = { filterType: 'compositeFilter', compositeFilter: { op: 'OR', filters } };
    for (const where of [...filters, any, field('n', 'GREATER_THAN_OR_EQUAL', 999)]) {
      for (const allDescendants of [false, true]) {
        const asked = parse({ where, from: [{ collectionId: 'c', allDescendants }] });
        const matchingAll = { ...asked, filter: { ...asked.filter!, matches: () => true } };
        for (const view of [store, store.snapshot()])
          assert.equal(runQuery(view, matchingAll).docs.length, 1);
      }
    }
  });

  test('a range query finds its end without testing every document and excludes values of other types', (t) => {
    const store = documents();
    for (let i = 0; i < 1_000; i++) {
      const value = i < 900 ? integer(i) : { valueType: 'stringValue' as const, stringValue: 'a' };
      const after = { name: nameOf(i), fields: fieldsOf([['n', value]]), createTime: 1, updateTime: 1 };
      store.apply([{ name: after.name, before: undefined, after }]);
    }
    const asked = parse({
      where: field('n', 'GREATER_THAN', 99),
      from: [{ collectionId: 'c', allDescendants: true }],
    });
    const matches = t.mock.method(asked.filter!, 'matches');
    assert.equal(runQuery(store, asked).docs.length, 800);
    assert.ok(matches.mock.callCount() < 20);
  });

  test("two queries' range locks do not overlap if their collections or equality filter values differ", () => {
    const range = (wire: Partial<WireQuery>) => rangeOf(parse(wire));
    const [one, two] = [field('key', 'EQUAL', 1), field('key', 'EQUAL', 2)];
    const both = {
      filterType: 'compositeFilter',
      compositeFilter: { op: 'AND', filters: [two, field('n', 'GREATER_THAN', 0)] },
    };
    assert.equal(rangesOverlap(range({ where: one }), range({ where: two })), false);
    assert.equal(rangesOverlap(range({ where: one }), range({ where: both })), false);
    assert.equal(rangesOverlap(range({ where: two }), range({ where: both })), true);
    assert.equal(rangesOverlap(range({ where: one }), range({})), true);
    const elsewhere = [{ collectionId: 'other', allDescendants: false }];
    assert.equal(rangesOverlap(range({}), range({ from: elsewhere })), false);
    assert.equal(
      rangesOverlap(range({}), range({ from: [{ collectionId: 'c', allDescendants: true }] })),
      true,
    );
    assert.equal(
      rangesOverlap(
        range({ from: elsewhere }),
        range({ from: [{ collectionId: '', allDescendants: true }] }),
      ),
      true,
    );
  });
});

describe('building an index neither expires a waiting transaction nor keeps deleted documents in memory', () => {
  const asked = parse({ where: field('n', 'EQUAL', 1) });
  const docOf = (i: number): Doc => ({
    name: nameOf(i),
    fields: fieldsOf([['n', integer(i)]]),
    createTime: 1,
    updateTime: 1,
  });

  test('waiting for an index build does not count as transaction idle time', async () => {
    const clock = manualClock();
    const filled = database(root, clock);
    runAtOnce(filled.restore(Array.from({ length: 1_000 }, (_, i) => docOf(i))))(1);
    const id = filled.begin({ mode: 'readOnly' });
    const reading = filled.read(
      { kind: 'transaction', id },
      readQuery(asked, ({ docs }) => docs.length),
    );
    assert.equal(filled.building(), 1);
    clock.advance(IDLE_TIMEOUT_MS);
    assert.equal((await reading).result, 1);
  });

  test('a finished index build does not keep deleted documents in memory', async () => {
    const store = documents();
    for (let i = 0; i < 300; i++) store.apply([{ name: nameOf(i), before: undefined, after: docOf(i) }]);
    const deleted = new WeakRef(runQuery(store, asked).docs[0]!);
    store.apply([{ name: nameOf(1), before: docOf(1), after: undefined }]);
    await nextTurn();
    setFlagsFromString('--expose-gc');
    runInNewContext('gc()');
    assert.deepEqual([deleted.deref(), store.count()], [undefined, 299]);
  });
});
