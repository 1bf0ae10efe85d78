/** Isolation between databases, unsupported methods and invalid resource names. */
import assert from 'node:assert/strict';
import { accepted, type FirestoreCase, of, refused, refusedHere } from '../expect.ts';
import { METHODS, PIPELINES, QUOTAS } from '../sources.ts';
import type { FirestoreWorld } from '../world.ts';

const database = of('Databases and methods');
const root = ({ database: name }: FirestoreWorld): string => `${name}/documents`;

const pipeline = ({ database: name }: FirestoreWorld): object => ({
  database: name,
  structuredPipeline: { pipeline: { stages: [{ name: 'collection', args: [{ referenceValue: '/c' }] }] } },
});

export const databaseCases: readonly FirestoreCase[] = [
  database('Two databases in one project do not share documents', QUOTAS, async ({ db, client }) => {
    const other = client({ databaseId: 'other' });
    await db.doc('c/a').set({ n: 1 });
    await other.doc('c/a').set({ n: 2 });
    assert.deepEqual([(await db.doc('c/a').get()).get('n'), (await other.doc('c/a').get()).get('n')], [1, 2]);
    await other.doc('c/b').set({});
    assert.equal((await db.collection('c').get()).size, 1);
  }),
  database(
    'A transaction does not lock the same document path in another database',
    QUOTAS,
    async ({ db, client }) => {
      const other = client({ databaseId: 'other' });
      await db.runTransaction(async (transaction) => {
        await transaction.get(db.doc('c/a'));
        await accepted(other.doc('c/a').set({ n: 1 }), 'a write in the other database');
        transaction.set(db.doc('c/a'), { n: 2 });
      });
      assert.equal((await other.doc('c/a').get()).get('n'), 1);
    },
  ),
  database(
    'A document written in one project is not visible in another project',
    QUOTAS,
    async ({ db, client, project }) => {
      const other = client({ projectId: `${project}-other` });
      await db.doc('c/a').set({ n: 1 });
      assert.equal((await other.doc('c/a').get()).exists, false);
    },
  ),
  refusedHere(
    'The embedded server rejects the Write stream, which web and mobile clients use',
    METHODS,
    'Write',
    ({ call, database: name }) => call('Write', { database: name }),
    async ({ one, database: name }) => {
      const { streamId, streamToken } = await accepted(one('Write', { database: name }), 'Write');
      assert.ok(
        streamId !== '' && (streamToken as Uint8Array).length > 0,
        'the stream has no id or no token',
      );
    },
  ),
  {
    ...refusedHere(
      'The embedded server rejects ExecutePipeline, an Enterprise edition method',
      PIPELINES,
      'ExecutePipeline',
      (world) => world.call('ExecutePipeline', pipeline(world)),
      async (world) => {
        await accepted(world.call('ExecutePipeline', pipeline(world)), 'ExecutePipeline');
      },
    ),
    embeddedOnly: 'needs a database of the Enterprise edition',
  },
  database(
    'RunQuery with a parent that is not a document returns INVALID_ARGUMENT',
    METHODS,
    async ({ call, doc }) => {
      const structuredQuery = { from: [{ collectionId: 'c' }] };
      await refused(
        call('RunQuery', { parent: doc('c'), structuredQuery }),
        'INVALID_ARGUMENT',
        'the parent c',
      );
    },
  ),
  database('RunQuery without a query returns INVALID_ARGUMENT', METHODS, async (world) => {
    await refused(world.call('RunQuery', { parent: root(world) }), 'INVALID_ARGUMENT', 'no query');
  }),
  database('Commit with an invalid database name returns INVALID_ARGUMENT', METHODS, async ({ one }) => {
    await refused(
      one('Commit', { database: 'nonsense', writes: [] }),
      'INVALID_ARGUMENT',
      'the database nonsense',
    );
  }),
];
