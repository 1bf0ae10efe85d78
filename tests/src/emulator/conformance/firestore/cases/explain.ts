/** Cases for Firestore's Query Explain, which reports a query's plan and execution statistics. */
import assert from 'node:assert/strict';
import { accepted, type FirestoreCase, of } from '../expect.ts';
import { EXPLAIN } from '../sources.ts';

const explain = of('Query explain');

export const explainCases: readonly FirestoreCase[] = [
  explain('explain returns the plan without running the query', EXPLAIN, async ({ db }) => {
    await db.doc('c/a').set({ n: 1 });
    const { metrics, snapshot } = await accepted(db.collection('c').where('n', '>', 0).explain(), 'explain');
    assert.equal(snapshot, null);
    assert.equal(metrics.executionStats, null);
    assert.deepEqual(metrics.planSummary.indexesUsed, [
      { query_scope: 'Collection', properties: '(n ASC, __name__ ASC)' },
    ]);
  }),
  explain('explain with analyze returns the results and their count', EXPLAIN, async ({ db }) => {
    for (const n of [1, 2, 3]) await db.doc(`c/${n}`).set({ n });
    const { metrics, snapshot } = await accepted(
      db.collection('c').orderBy('n').limit(2).explain({ analyze: true }),
      'explain',
    );
    assert.equal(snapshot?.size, 2);
    assert.equal(Number(metrics.executionStats?.resultsReturned), 2);
    assert.equal(Number(metrics.executionStats?.readOperations), 2);
  }),
  explain(
    'explain lists both single-field indexes for a query with two equality filters',
    EXPLAIN,
    async ({ db }) => {
      const { metrics } = await accepted(
        db.collection('c').where('a', '==', 1).where('b', '==', 1).explain(),
        'explain',
      );
      const used = metrics.planSummary.indexesUsed.map(
        (index) => (index as { properties: string }).properties,
      );
      assert.deepEqual(used.sort(), ['(a ASC, __name__ ASC)', '(b ASC, __name__ ASC)']);
    },
  ),
  explain('explain with analyze works for an aggregation query', EXPLAIN, async ({ db }) => {
    for (const n of [1, 2, 3]) await db.doc(`c/${n}`).set({ n });
    const counted = db.collection('c').where('n', '>', 1).count();
    const { metrics, snapshot } = await accepted(counted.explain({ analyze: true }), 'explain');
    assert.deepEqual(snapshot?.data(), { count: 2 });
    assert.equal(Number(metrics.executionStats?.resultsReturned), 1);
  }),
];
