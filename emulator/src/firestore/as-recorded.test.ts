/** What no page of the documentation says, and Google's system tests or its emulator show. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { AggregateField, Timestamp } from '@google-cloud/firestore';
import { type TestBed, testBed } from './testing.ts';

const database = 'projects/test-project/databases/(default)';
const parent = `${database}/documents`;

let bed: TestBed;
before(async () => {
  bed = await testBed();
  await bed.db.doc('c/a').set({ n: 9, none: null });
  await bed.db.doc('c/b').set({ n: 1, none: 0 });
});
after(() => bed.close());

test('the limit of a sum counts in the order of its field, unless the query orders by name', async () => {
  const first = bed.db.collection('c').limit(1);
  const sum = { n: AggregateField.sum('n') };
  assert.deepEqual((await first.aggregate(sum).get()).data(), { n: 1 });
  assert.deepEqual((await first.orderBy('__name__').aggregate(sum).get()).data(), { n: 9 });
});

test('a collection is not listed at a time before its first document', async () => {
  const { writeTime } = await bed.db.doc('p/x/early/a').set({});
  await bed.db.doc('p/x/late/a').set({});
  const readTime = { seconds: writeTime.seconds, nanos: writeTime.nanoseconds };
  const [listed] = await bed.call('ListCollectionIds', { parent: `${parent}/p/x`, readTime });
  assert.deepEqual(listed?.['collectionIds'], ['early']);
});

test('missing documents are answered last', async () => {
  const answers = await bed.call('BatchGetDocuments', {
    database,
    documents: [`${parent}/c/no`, `${parent}/c/a`],
  });
  assert.deepEqual(
    answers.map((answer) => answer['result']),
    ['found', 'missing'],
  );
});

test('a precondition an hour ahead is INVALID_ARGUMENT', async () => {
  const lastUpdateTime = Timestamp.fromMillis(Date.now() + 3_600_000);
  await assert.rejects(bed.db.doc('c/a').delete({ lastUpdateTime }), { code: 3 });
});

test('one write may not transform a field and a field within it', async () => {
  const updateTransforms = ['x.k', 'x'].map((fieldPath) => ({ fieldPath, increment: { integerValue: 1 } }));
  const writes = [{ update: { name: `${parent}/d/a` }, updateTransforms }];
  await assert.rejects(bed.call('Commit', { database, writes }), { code: 3 });
});

test('a comparison with null finds nothing', async () => {
  for (const op of ['EQUAL', 'NOT_EQUAL', 'LESS_THAN_OR_EQUAL']) {
    const where = { fieldFilter: { field: { fieldPath: 'none' }, op, value: { nullValue: 'NULL_VALUE' } } };
    const [first] = await bed.call('RunQuery', {
      parent,
      structuredQuery: { from: [{ collectionId: 'c' }], where },
    });
    assert.equal(first?.['document'], null, op);
  }
});

test('NaN in the list of not-in excludes nothing', async () => {
  await bed.db.doc('e/a').set({ n: Number.NaN });
  assert.equal((await bed.db.collection('e').where('n', 'not-in', [Number.NaN]).get()).size, 1);
});

test('explain says what was scanned and what is billed', async () => {
  const { metrics } = await bed.db.collection('c').count().explain({ analyze: true });
  assert.deepEqual(metrics.executionStats?.debugStats, {
    documents_scanned: '0',
    index_entries_scanned: '2',
    billing_details: {
      documents_billable: '0',
      index_entries_billable: '2',
      min_query_cost: '0',
      small_ops: '0',
    },
  });
});
