/** Sort order: across types, ties, directions, and the order that a filter implies. */
import assert from 'node:assert/strict';
import { FieldPath, FieldValue, type Firestore, GeoPoint, Timestamp } from '@google-cloud/firestore';
import { type FirestoreCase, fill, found, int, of, refused } from '../expect.ts';
import { QUERY, RANGES, TYPES, VECTORS } from '../sources.ts';
import type { FirestoreWorld } from '../world.ts';

const make = of('Orders');
const NAME = FieldPath.documentId();

/**
 * Asserts that an ascending query returns `values` in the given order, and a descending query in reverse. The document
 * IDs are in a different order, so sorting by ID cannot pass.
 */
async function sorted(world: FirestoreWorld, values: readonly unknown[]): Promise<void> {
  const { db } = world;
  const batch = db.batch();
  for (const [i, value] of values.entries())
    batch.set(db.doc(`c/${(values.length - i) * 7}`), { f: value, i });
  await batch.commit();
  const up = (await db.collection('c').orderBy('f').get()).docs.map((found) => found.get('i'));
  assert.deepEqual(up, [...values.keys()], `ascending: ${up.join()}`);
  const down = (await db.collection('c').orderBy('f', 'desc').get()).docs.map((found) => found.get('i'));
  assert.deepEqual(down, [...values.keys()].reverse(), `descending: ${down.join()}`);
}

const order = (title: string, values: (db: Firestore) => readonly unknown[], source = TYPES): FirestoreCase =>
  make(title, source, async (world) => sorted(world, values(world.db)));

export const orderCases: readonly FirestoreCase[] = [
  order(
    'Types sort as null, boolean, NaN, number, timestamp, string, bytes, reference, geo point, array, vector, map',
    (db) => [
      null,
      false,
      Number.NaN,
      -1,
      new Timestamp(1, 0),
      '',
      Buffer.from([0]),
      db.doc('c/a'),
      new GeoPoint(0, 0),
      [],
      FieldValue.vector([1]),
      {},
    ],
  ),
  order('Booleans sort false before true', () => [false, true]),
  order('Integers and doubles sort together by value, with NaN first', () => [
    Number.NaN,
    -Infinity,
    -1.5,
    -1,
    0,
    0.5,
    1,
    2 ** 53,
    Infinity,
  ]),
  order('Timestamps sort chronologically', () => [
    new Timestamp(-1, 0),
    new Timestamp(0, 0),
    new Timestamp(0, 1_000),
    new Timestamp(1, 0),
  ]),
  order('Strings sort by their UTF-8 bytes', () => [
    '',
    'A',
    'Z',
    'a',
    'aa',
    'b',
    'é',
    '\u{ffff}',
    '\u{1f600}',
  ]),
  order('Byte values sort lexicographically', () => [
    Buffer.alloc(0),
    Buffer.from([1]),
    Buffer.from([1, 0]),
    Buffer.from([255]),
  ]),
  order('References sort by collection and then by document ID', (db) => [
    db.doc('c/a'),
    db.doc('c/a/s/1'),
    db.doc('c/b'),
    db.doc('d/a'),
  ]),
  order('Geo points sort by latitude and then by longitude', () => [
    new GeoPoint(-90, 5),
    new GeoPoint(0, -5),
    new GeoPoint(0, 5),
    new GeoPoint(90, -180),
  ]),
  order('Arrays sort by their elements and then by length', () => [[], [1], [1, 1], [1, 2], [2], ['a']]),
  order('Maps sort by their sorted keys, then by their values, then by size', () => [
    {},
    { a: 1 },
    { a: 1, b: 1 },
    { a: 2 },
    { b: 0 },
  ]),
  order(
    'Vectors sort by their number of dimensions and then by their elements',
    () => [[9], [1, 1], [1, 2], [0, 0, 0]].map((each) => FieldValue.vector(each)),
    VECTORS,
  ),
  make('Without orderBy, documents sort by name', QUERY, async (world) => {
    await found(await fill(world, { b: {}, a: {}, B: {}, '10': {}, '9': {} }), '10,9,B,a,b');
  }),
  make('Documents with equal orderBy values sort by document name', QUERY, async (world) => {
    await found((await fill(world, { b: { n: 1 }, a: { n: 1 }, c: { n: 0 } })).orderBy('n'), 'c,a,b');
  }),
  make(
    'In a descending orderBy, documents with equal values sort by name in descending order',
    QUERY,
    async (world) => {
      await found(
        (await fill(world, { b: { n: 1 }, a: { n: 1 }, c: { n: 0 } })).orderBy('n', 'desc'),
        'b,a,c',
      );
    },
  ),
  make('Several orderBy clauses each apply their own direction', QUERY, async (world) => {
    const c = await fill(world, {
      a: { n: 1, k: 1 },
      b: { n: 1, k: 2 },
      c: { n: 2, k: 1 },
      d: { n: 2, k: 2 },
    });
    await found(c.orderBy('n', 'desc').orderBy('k'), 'c,d,a,b');
  }),
  make('orderBy excludes documents that lack the field', QUERY, async (world) => {
    await found((await fill(world, { a: { n: 1 }, b: {}, c: { n: null } })).orderBy('n'), 'c,a');
  }),
  make('A query with a range filter and no orderBy sorts by the filtered field', QUERY, async (world) => {
    await found((await fill(world, { a: { n: 3 }, b: { n: 2 }, c: { n: 1 } })).where('n', '>', 0), 'c,b,a');
  }),
  make(
    'Without orderBy, a query sorts by its range-filtered fields, taken in alphabetical order',
    RANGES,
    async (world) => {
      const c = await fill(world, { a: { n: 1, k: 3 }, b: { n: 2, k: 2 }, c: { n: 3, k: 1 } });
      await found(c.where('n', '>', 0).where('k', '>', 0), 'c,b,a');
    },
  ),
  make(
    'An explicit orderBy takes precedence over the order that a range filter implies',
    RANGES,
    async (world) => {
      const c = await fill(world, { a: { n: 1, k: 3 }, b: { n: 2, k: 2 }, c: { n: 3, k: 1 } });
      await found(c.where('k', '>', 0).orderBy('n'), 'a,b,c');
    },
  ),
  make('orderBy sorts by __name__ in ascending order', QUERY, async (world) => {
    await found((await fill(world, { b: {}, a: {}, c: {} })).orderBy(NAME), 'a,b,c');
  }),
  // The query reference allows descending order by document name. Whether that needs an index is left to the cases in
  // indexes.ts.
  make('orderBy sorts by __name__ in descending order', QUERY, async (world) => {
    await found((await fill(world, { b: {}, a: {}, c: {} })).orderBy(NAME, 'desc'), 'c,b,a');
  }),
  make('orderBy __name__ can use the opposite direction from the previous orderBy', QUERY, async (world) => {
    await found(
      (await fill(world, { b: { n: 1 }, a: { n: 1 }, c: { n: 0 } })).orderBy('n', 'desc').orderBy(NAME),
      'a,b,c',
    );
  }),
  make('orderBy sorts by a nested field', QUERY, async (world) => {
    await found(
      (await fill(world, { a: { m: { x: 2 } }, b: { m: { x: 1 } }, c: { m: 1 } })).orderBy('m.x'),
      'b,a',
    );
  }),
  make('A collection group sorts by the full document path', QUERY, async ({ db }) => {
    for (const path of ['p/2/g/a', 'p/1/g/b', 'g/z']) await db.doc(path).set({ path });
    const seen = (await db.collectionGroup('g').get()).docs.map(({ ref }) => ref.path);
    assert.deepEqual(seen, ['g/z', 'p/1/g/b', 'p/2/g/a']);
  }),
  make('Ordering by the same field twice returns INVALID_ARGUMENT', QUERY, async ({ call, database }) => {
    const orderBy = [1, 2].map(() => ({ field: { fieldPath: 'f' }, direction: 'ASCENDING' }));
    const request = {
      parent: `${database}/documents`,
      structuredQuery: { from: [{ collectionId: 'c' }], orderBy },
    };
    await refused(call('RunQuery', request), 'INVALID_ARGUMENT', 'an order by f, f');
  }),
  make('An integer and a double with the same value sort as a tie', TYPES, async ({ db, commit, doc }) => {
    const write = (id: string, n: object): object => ({ update: { name: doc(`c/${id}`), fields: { n } } });
    await commit(write('b', int(3)), write('a', { doubleValue: 3 }));
    await found(db.collection('c').orderBy('n'), 'a,b');
  }),
];
