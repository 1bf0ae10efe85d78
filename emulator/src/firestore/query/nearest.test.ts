import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { FieldValue, Filter, type Firestore, type Query } from '@google-cloud/firestore';
import { status } from '@grpc/grpc-js';
import { manualClock } from '../../time/manual-clock.ts';
import { type TestBed, testBed } from '../testing.ts';

type Options = Parameters<Query['findNearest']>[0];
type Measure = Options['distanceMeasure'];

const at = (limit: number, distanceMeasure: Measure, more: object = {}): Options => ({
  vectorField: 'v',
  queryVector: [1, 0],
  limit,
  distanceMeasure,
  ...more,
});

const PARENT = 'projects/test-project/databases/(default)/documents';
const vector = (values: readonly number[]): object => ({
  mapValue: {
    fields: {
      __type__: { stringValue: '__vector__' },
      value: { arrayValue: { values: values.map((doubleValue) => ({ doubleValue })) } },
    },
  },
});

const search = (more: object = {}): object => ({
  parent: PARENT,
  structuredQuery: {
    from: [{ collectionId: 'rows' }],
    findNearest: {
      vectorField: { fieldPath: 'v' },
      queryVector: vector([1, 0]),
      distanceMeasure: 'EUCLIDEAN',
      limit: { value: 1 },
      ...more,
    },
  },
});

describe('findNearest returns the documents whose vectors are closest to the query vector', () => {
  let bed: TestBed;
  let db: Firestore;
  before(async () => {
    bed = await testBed();
    db = bed.db;
    const rows: Record<string, object> = {
      near: { v: FieldValue.vector([1, 1]), color: 'red' },
      far: { v: FieldValue.vector([-5, 0]), color: 'red' },
      long: { v: FieldValue.vector([10, 1]), color: 'blue' },
      same: { v: FieldValue.vector([1, 0]), color: 'blue', size: 3 },
      zero: { v: FieldValue.vector([0, 0]) },
      three: { v: FieldValue.vector([1, 0, 0]) },
      list: { v: [1, 0] },
      none: { color: 'red' },
    };
    const batch = db.batch();
    for (const [id, row] of Object.entries(rows)) batch.set(db.doc(`rows/${id}`), row);
    batch.set(db.doc('rows/far/rows/below'), { v: FieldValue.vector([1, 0.5]) });
    await batch.commit();
  });
  after(() => bed.close());

  const rows = (): Query => db.collection('rows');
  const found = async (query: Query, options: Options): Promise<readonly (readonly [string, number])[]> => {
    const { docs } = await query.findNearest({ ...options, distanceResultField: 'd.at' }).get();
    return docs.map((doc) => [doc.id, Math.round(doc.get('d.at') * 1e6) / 1e6]);
  };

  test('findNearest sorts by each distance measure and skips documents without a same-sized vector', async () => {
    assert.deepEqual(await found(rows(), at(10, 'EUCLIDEAN')), [
      ['same', 0],
      ['near', 1],
      ['zero', 1],
      ['far', 6],
      ['long', 9.055385],
    ]);
    // The zero vector has no direction, so it has no cosine distance.
    assert.deepEqual(await found(rows(), at(10, 'COSINE')), [
      ['same', 0],
      ['long', 0.004963],
      ['near', 0.292893],
      ['far', 2],
    ]);
    assert.deepEqual(await found(rows(), at(10, 'DOT_PRODUCT')), [
      ['long', 10],
      ['near', 1],
      ['same', 1],
      ['zero', 0],
      ['far', -5],
    ]);
  });

  test('findNearest applies its limit and distanceThreshold, which is a minimum for DOT_PRODUCT', async () => {
    assert.deepEqual(
      (await found(rows(), at(2, 'EUCLIDEAN'))).map(([id]) => id),
      ['same', 'near'],
    );
    const ids = async (options: Options): Promise<readonly string[]> =>
      (await found(rows(), options)).map(([id]) => id);
    assert.deepEqual(await ids(at(10, 'EUCLIDEAN', { distanceThreshold: 1 })), ['same', 'near', 'zero']);
    assert.deepEqual(await ids(at(10, 'DOT_PRODUCT', { distanceThreshold: 1 })), ['long', 'near', 'same']);
  });

  test("findNearest searches only the documents that match the query's filters and collection", async () => {
    const ids = async (query: Query): Promise<readonly string[]> =>
      (await found(query, at(10, 'EUCLIDEAN'))).map(([id]) => id);
    assert.deepEqual(await ids(rows().where('color', '==', 'red')), ['near', 'far']);
    const either = Filter.or(Filter.where('color', '==', 'red'), Filter.where('size', '>', 2));
    assert.deepEqual(await ids(rows().where(either)), ['same']);
    assert.deepEqual(await ids(db.collectionGroup('rows').limit(100)), [
      'same',
      'below',
      'near',
      'zero',
      'far',
      'long',
    ]);
  });

  test('findNearest returns distanceResultField only if select() includes that field', async () => {
    const nearest = at(1, 'EUCLIDEAN', { distanceResultField: 'distance' });
    const data = async (query: Query): Promise<object | undefined> =>
      (await query.findNearest(nearest).get()).docs[0]?.data();
    assert.deepEqual(await data(rows().select('size', 'distance')), { size: 3, distance: 0 });
    assert.deepEqual(await data(rows().select('size')), { size: 3 });
    // The distance field is not written to the stored document.
    assert.equal((await db.doc('rows/same').get()).get('distance'), undefined);
  });

  test('a vector search in a transaction blocks the write of a matching document until the commit', async () => {
    const database = 'projects/test-project/databases/(default)';
    const [begun] = await bed.call('BeginTransaction', { database, options: { readWrite: {} } });
    const transaction = begun?.['transaction'];
    const query = { ...search(), transaction };
    assert.equal((await bed.call('RunQuery', query)).filter((answer) => answer['document']).length, 1);
    let isWritten = false;
    const late = { update: { name: `${PARENT}/rows/late`, fields: { v: vector([1, 0]) } } };
    const written = bed.call('Commit', { database, writes: [late] }).then(() => (isWritten = true));
    // These calls use the same connection as the write. If the write were not blocked, it would finish before the
    // second call.
    await bed.call('GetDocument', { name: `${PARENT}/other/none` }).catch(() => undefined);
    await bed.call('GetDocument', { name: `${PARENT}/other/none` }).catch(() => undefined);
    assert.equal(isWritten, false);
    await bed.call('Commit', { database, transaction, writes: [] });
    await written;
    await db.doc('rows/late').delete();
  });

  test('rejects invalid find_nearest options, and find_nearest in an aggregation query', async () => {
    const refusals: readonly [object, RegExp][] = [
      [{ limit: { value: 0 } }, /find_nearest\.limit is 0; it must be from 1 to 1000/],
      [{ limit: { value: 1_001 } }, /find_nearest\.limit is 1001/],
      [{ limit: null }, /find_nearest\.limit is 0/],
      [{ queryVector: { stringValue: 'x' } }, /query_vector must be a vector/],
      [{ queryVector: vector([]) }, /must be a vector of 1 to 2048 doubles/],
      [
        { queryVector: vector(Array.from({ length: 2_049 }, () => 1)) },
        /must be a vector of 1 to 2048 doubles/,
      ],
      [
        { distanceMeasure: 0 },
        /distance_measure is DISTANCE_MEASURE_UNSPECIFIED\. Expected: EUCLIDEAN, COSINE/,
      ],
      [{ vectorField: null }, /must name its vector_field/],
      [{ distanceResultField: '__d__' }, /reserved/],
    ];
    for (const [more, text] of refusals) {
      await assert.rejects(
        bed.call('RunQuery', search(more)),
        (error: { code?: number; message: string }) => {
          assert.equal(error.code, status.INVALID_ARGUMENT);
          assert.match(error.message, text);
          return true;
        },
      );
    }
    const { structuredQuery } = search() as { structuredQuery: object };
    const aggregated = { structuredQuery, aggregations: [{ alias: 'n', count: {} }] };
    await assert.rejects(
      bed.call('RunAggregationQuery', { parent: PARENT, structuredAggregationQuery: aggregated }),
      /RunAggregationQuery does not take find_nearest/,
    );
  });
});

test('if indexes are enforced, a vector search without an index fails with a gcloud command to create it', async () => {
  const indexes = [
    {
      collectionGroup: 'rows',
      queryScope: 'COLLECTION',
      fields: [
        { fieldPath: '__name__', order: 'ASCENDING' },
        { fieldPath: 'v', vectorConfig: { dimension: 2, flat: {} } },
      ],
    },
    {
      collectionGroup: 'rows',
      queryScope: 'COLLECTION',
      fields: [
        { fieldPath: 'color', order: 'DESCENDING' },
        { fieldPath: 'v', vectorConfig: { dimension: '2', flat: {} } },
      ],
    },
  ];
  const bed = await testBed(manualClock(), { indexes: { mode: 'enforce', definitions: { indexes } } });
  try {
    const rows = bed.db.collection('rows');
    await bed.db.doc('rows/1').set({ v: FieldValue.vector([1, 0]), color: 'red', size: 1 });
    assert.equal((await rows.findNearest(at(1, 'COSINE')).get()).size, 1);
    assert.equal((await rows.where('color', '==', 'red').findNearest(at(1, 'COSINE')).get()).size, 1);
    const refused = async (query: Query, options: Options): Promise<string> => {
      const error = await query
        .findNearest(options)
        .get()
        .then(
          () => undefined,
          (cause: { code: number; details: string }) => cause,
        );
      assert.equal(error?.code, status.FAILED_PRECONDITION);
      return error.details;
    };
    const text = await refused(rows.where('size', '==', 1), at(1, 'COSINE'));
    assert.match(text, /^Missing vector index configuration\. Please create the required index/);
    assert.ok(
      text.endsWith(
        `--collection-group=rows --query-scope=collection --field-config=order=ASCENDING,field-path=size --field-config=vector-config='{"dimension":"2","flat": "{}"}',field-path=v`,
      ),
      text,
    );
    await refused(rows, at(1, 'COSINE', { queryVector: [1, 0, 0] }));
    await refused(rows, at(1, 'COSINE', { vectorField: 'w' }));
    const [explained] = await bed.call('RunQuery', { ...search(), explainOptions: { analyze: false } });
    assert.match(JSON.stringify(explained?.['explainMetrics']), /\(v VECTOR<2>\)/);
  } finally {
    await bed.close();
  }
});
