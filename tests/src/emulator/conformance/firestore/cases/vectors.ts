/** Vector search. */
import assert from 'node:assert/strict';
import { FieldValue, type Query, type VectorQuery } from '@google-cloud/firestore';
import { accepted, type FirestoreCase, of, refused } from '../expect.ts';
import { VECTORS } from '../sources.ts';
import type { FirestoreWorld } from '../world.ts';

const search = of('Vector search');

type Measure = 'EUCLIDEAN' | 'COSINE' | 'DOT_PRODUCT';
type More = Readonly<{ limit?: number; distanceThreshold?: number; distanceResultField?: string }>;

async function filled({ db }: FirestoreWorld): Promise<Query> {
  const vectors = { same: [1, 0], near: [1, 1], long: [10, 1], other: [1, 0, 0] };
  for (const [id, vector] of Object.entries(vectors)) {
    await db.doc(`c/${id}`).set({ v: FieldValue.vector(vector), isLong: id === 'long' });
  }
  return db.collection('c');
}

const nearest = (query: Query, distanceMeasure: Measure, more: More = {}): VectorQuery =>
  query.findNearest({ vectorField: 'v', queryVector: [1, 0], limit: 10, distanceMeasure, ...more });

const ids = async (query: VectorQuery): Promise<readonly string[]> =>
  (await accepted(query.get(), 'findNearest')).docs.map(({ id }) => id);

const ORDERS: readonly [Measure, readonly string[]][] = [
  ['EUCLIDEAN', ['same', 'near', 'long']],
  ['COSINE', ['same', 'long', 'near']],
];

export const vectorCases: readonly FirestoreCase[] = [
  ...ORDERS.map(([measure, wanted]) =>
    search(
      `findNearest by ${measure} answers the nearest first, of vectors with as many dimensions`,
      VECTORS,
      async (world) => assert.deepEqual(await ids(nearest(await filled(world), measure)), wanted),
    ),
  ),
  search('findNearest by DOT_PRODUCT returns the largest product first', VECTORS, async (world) => {
    const [first] = await ids(nearest(await filled(world), 'DOT_PRODUCT'));
    assert.equal(first, 'long');
  }),
  search('findNearest returns at most limit results', VECTORS, async (world) =>
    assert.deepEqual(await ids(nearest(await filled(world), 'EUCLIDEAN', { limit: 1 })), ['same']),
  ),
  search('findNearest excludes results beyond the distance threshold', VECTORS, async (world) => {
    const query = nearest(await filled(world), 'EUCLIDEAN', { distanceThreshold: 1 });
    assert.deepEqual(await ids(query), ['same', 'near']);
  }),
  search('findNearest excludes a DOT_PRODUCT below the threshold', VECTORS, async (world) => {
    const query = nearest(await filled(world), 'DOT_PRODUCT', { distanceThreshold: 2 });
    assert.deepEqual(await ids(query), ['long']);
  }),
  search('findNearest returns the distance in distanceResultField', VECTORS, async (world) => {
    const query = nearest(await filled(world), 'EUCLIDEAN', { limit: 2, distanceResultField: 'd' });
    const { docs } = await accepted(query.get(), 'findNearest');
    assert.deepEqual(
      docs.map((doc) => doc.get('d')),
      [0, 1],
    );
  }),
  search('findNearest searches only the documents that match a filter', VECTORS, async (world) => {
    const all = await filled(world);
    assert.deepEqual(await ids(nearest(all.where('isLong', '==', true), 'EUCLIDEAN')), ['long']);
  }),
  search('A findNearest limit above 1,000 returns INVALID_ARGUMENT', VECTORS, async ({ call, database }) => {
    const queryVector = {
      mapValue: {
        fields: {
          __type__: { stringValue: '__vector__' },
          value: { arrayValue: { values: [{ doubleValue: 1 }] } },
        },
      },
    };
    const findNearest = {
      vectorField: { fieldPath: 'v' },
      queryVector,
      distanceMeasure: 'EUCLIDEAN',
      limit: { value: 1_001 },
    };
    const structuredQuery = { from: [{ collectionId: 'c' }], findNearest };
    await refused(
      call('RunQuery', { parent: `${database}/documents`, structuredQuery }),
      'INVALID_ARGUMENT',
      'a limit of 1,001',
    );
  }),
];
