/** Tests behavior that is undocumented but visible in Google's system tests or emulator. */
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

test('a sum query applies its limit in the order of the summed field, unless it orders by document name', async () => {
  const first = bed.db.collection('c').limit(1);
  const sum = { n: AggregateField.sum('n') };
  assert.deepEqual((await first.aggregate(sum).get()).data(), { n: 1 });
  assert.deepEqual((await first.orderBy('__name__').aggregate(sum).get()).data(), { n: 9 });
});

test('ListCollectionIds omits a collection at a read time before its first document', async () => {
  const { writeTime } = await bed.db.doc('p/x/early/a').set({});
  await bed.db.doc('p/x/late/a').set({});
  const readTime = { seconds: writeTime.seconds, nanos: writeTime.nanoseconds };
  const [listed] = await bed.call('ListCollectionIds', { parent: `${parent}/p/x`, readTime });
  assert.deepEqual(listed?.['collectionIds'], ['early']);
});

test('BatchGetDocuments returns missing documents after found documents', async () => {
  const answers = await bed.call('BatchGetDocuments', {
    database,
    documents: [`${parent}/c/no`, `${parent}/c/a`],
  });
  assert.deepEqual(
    answers.map((answer) => answer['result']),
    ['found', 'missing'],
  );
});

test('a write with a lastUpdateTime precondition one hour in the future fails with INVALID_ARGUMENT', async () => {
  const lastUpdateTime = Timestamp.fromMillis(Date.now() + 3_600_000);
  await assert.rejects(bed.db.doc('c/a').delete({ lastUpdateTime }), { code: 3 });
});

test('a write cannot transform both a field and one of its subfields', async () => {
  const updateTransforms = ['x.k', 'x'].map((fieldPath) => ({ fieldPath, increment: { integerValue: 1 } }));
  const writes = [{ update: { name: `${parent}/d/a` }, updateTransforms }];
  await assert.rejects(bed.call('Commit', { database, writes }), { code: 3 });
});

test('a field filter that compares with null matches no document', async () => {
  for (const op of ['EQUAL', 'NOT_EQUAL', 'LESS_THAN_OR_EQUAL']) {
    const where = { fieldFilter: { field: { fieldPath: 'none' }, op, value: { nullValue: 'NULL_VALUE' } } };
    const [first] = await bed.call('RunQuery', {
      parent,
      structuredQuery: { from: [{ collectionId: 'c' }], where },
    });
    assert.equal(first?.['document'], null, op);
  }
});

test('NaN in a not-in list does not exclude documents whose value is NaN', async () => {
  await bed.db.doc('e/a').set({ n: Number.NaN });
  assert.equal((await bed.db.collection('e').where('n', 'not-in', [Number.NaN]).get()).size, 1);
});

test('explain reports the scanned and billable counts of a count query', async () => {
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
