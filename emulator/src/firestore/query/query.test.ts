import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { FieldPath, Filter, type Firestore, GeoPoint, type Query, Timestamp } from '@google-cloud/firestore';
import { cpuMillisecondsDuring } from '../../cpu-time.ts';
import { type TestBed, testBed } from '../testing.ts';

const ids = async (query: Query): Promise<string[]> => (await query.get()).docs.map((doc) => doc.id);

describe('queries return the documents selected by their filters, order, cursors and limits', () => {
  let bed: TestBed;
  let db: Firestore;
  before(async () => {
    bed = await testBed();
    db = bed.db;
    const batch = db.batch();
    const rows: Record<string, object> = {
      a: { n: 1, tags: ['x', 'y'], place: { city: 'Bern' }, both: 1 },
      b: { n: 2, tags: ['y'], place: { city: 'Rome' }, both: 2, maybe: null },
      c: { n: 2.0, tags: [], place: {}, both: 1, maybe: 1 },
      d: { n: -5, tags: ['z', null], other: true, both: 2, maybe: Number.NaN },
      e: { n: 'text', tags: 'x' },
      f: { other: false, n: Number.NaN },
    };
    for (const [id, row] of Object.entries(rows)) batch.set(db.doc(`rows/${id}`), row);
    batch.set(db.doc('parents/p1/rows/g'), { n: 7 });
    batch.set(db.doc('rows/a/rows/h'), { n: 8 });
    await batch.commit();
  });
  after(() => bed.close());

  const rows = (): Query => db.collection('rows');

  test('equality filters match integers and doubles, nested fields, null and NaN', async () => {
    assert.deepEqual(await ids(rows().where('n', '==', 2)), ['b', 'c']);
    assert.deepEqual(await ids(rows().where('place.city', '==', 'Rome')), ['b']);
    assert.deepEqual(await ids(rows().where('place', '==', {})), ['c']);
    assert.deepEqual(await ids(rows().where('maybe', '==', null)), ['b']);
    assert.deepEqual(await ids(rows().where('maybe', '==', Number.NaN)), ['d']);
    assert.deepEqual(await ids(rows().where('maybe', '!=', null)), ['d', 'c']);
    assert.deepEqual(await ids(rows().where('maybe', '!=', Number.NaN)), ['c']);
  });

  test("a range filter matches only its operand's type and implicitly orders by its field", async () => {
    assert.deepEqual(await ids(rows().where('n', '>', 0)), ['a', 'b', 'c']);
    assert.deepEqual(await ids(rows().where('n', '>=', 2)), ['b', 'c']);
    assert.deepEqual(await ids(rows().where('n', '<=', 1)), ['d', 'a']);
    assert.deepEqual(await ids(rows().where('n', '>', -5).where('n', '<', 2)), ['a']);
    assert.deepEqual(await ids(rows().where('n', '>', '')), ['e']);
    assert.deepEqual(await ids(rows().where('n', '!=', 2)), ['f', 'd', 'a', 'e']);
  });

  test('range filters never match NaN, and a range with a NaN bound matches nothing', async () => {
    for (const operator of ['<', '<=', '>', '>='] as const) {
      const found = await ids(rows().where('n', operator, 0));
      assert.ok(!found.includes('f'), `${operator} 0 found ${found.join()}`);
    }
    for (const op of ['LESS_THAN', 'LESS_THAN_OR_EQUAL', 'GREATER_THAN', 'GREATER_THAN_OR_EQUAL']) {
      const where = { fieldFilter: { field: { fieldPath: 'n' }, op, value: { doubleValue: Number.NaN } } };
      const answers = await bed.call('RunQuery', {
        parent: 'projects/test-project/databases/(default)/documents',
        structuredQuery: { from: [{ collectionId: 'rows' }], where },
      });
      assert.deepEqual(
        answers.filter(({ document }) => document !== null),
        [],
        op,
      );
    }
    assert.deepEqual(await ids(rows().orderBy('n').limit(2)), ['f', 'd'], 'it is the first of the numbers');
  });

  test('numeric IDs such as `__id7__` sort by number and before all other IDs', async () => {
    const imported = db.collection('imported');
    const names = [
      '__id-9223372036854775808__',
      '__id-2__',
      '__id7__',
      '__id10__',
      '__id9223372036854775807__',
    ];
    for (const id of [...names, '!', 'a', '10'].toReversed()) await imported.doc(id).set({ n: 1 });
    assert.deepEqual(await ids(imported), [...names, '!', '10', 'a']);
    assert.deepEqual(
      (await imported.listDocuments()).map(({ id }) => id),
      [...names, '!', '10', 'a'],
    );
    assert.deepEqual(await ids(imported.orderBy(FieldPath.documentId()).startAt('__id7__').limit(2)), [
      '__id7__',
      '__id10__',
    ]);
    const refused = [
      '__id__',
      '__id-__',
      '__id07__',
      '__id-0__',
      '__id+7__',
      '__id7.0__',
      '__ID7__',
      '__id7___',
      '__7__',
    ];
    for (const id of [...refused, '__id9223372036854775808__', '__id-9223372036854775809__']) {
      await assert.rejects(imported.doc(id).set({ n: 1 }), { code: 3 }, id);
    }
    await assert.rejects(db.doc('__id7__/a').set({ n: 1 }), { code: 3 }, 'a collection has no number');
  });

  test('in, not-in, array-contains and array-contains-any return the matching documents', async () => {
    assert.deepEqual(await ids(rows().where('n', 'in', [1, 'text', 99])), ['a', 'e']);
    assert.deepEqual(await ids(rows().where('n', 'not-in', [1, 2])), ['f', 'd', 'e']);
    assert.deepEqual(await ids(rows().where('tags', 'array-contains', 'y')), ['a', 'b']);
    assert.deepEqual(await ids(rows().where('tags', 'array-contains-any', ['x', 'z'])), ['a', 'd']);
    assert.deepEqual(await ids(rows().where('tags', '==', ['x', 'y'])), ['a']);
  });

  test('in and array-contains-any ignore null and NaN operands unless they are nested in a value', async () => {
    const list = [null, Number.NaN, 1];
    assert.deepEqual(await ids(rows().where('maybe', 'in', list)), ['c']);
    assert.deepEqual(await ids(rows().where('tags', 'array-contains-any', [null, Number.NaN, 'x'])), ['a']);
    assert.deepEqual(await ids(rows().where('tags', 'in', [['z', null]])), ['d']);
  });

  test('nested AND and OR filters return the matching documents', async () => {
    const filter = Filter.or(
      Filter.and(Filter.where('both', '==', 1), Filter.where('tags', 'array-contains', 'x')),
      Filter.and(
        Filter.where('both', '==', 2),
        Filter.or(Filter.where('n', '==', 2), Filter.where('other', '==', true)),
      ),
    );
    assert.deepEqual(await ids(rows().where(filter)), ['a', 'b', 'd']);
  });

  test('orderBy supports several fields and directions and omits documents that lack a field', async () => {
    assert.deepEqual(await ids(rows().orderBy('both').orderBy('n', 'desc')), ['c', 'a', 'b', 'd']);
    assert.deepEqual(await ids(rows().orderBy('both', 'desc').orderBy('n')), ['d', 'b', 'a', 'c']);
    assert.deepEqual(await ids(rows().orderBy('n', 'desc')), ['e', 'c', 'b', 'a', 'd', 'f']);
    assert.deepEqual(await ids(rows().orderBy('__name__', 'desc')), ['f', 'e', 'd', 'c', 'b', 'a']);
  });

  test('cursors, limits and offsets select the expected part of an ordered result', async () => {
    const ordered = rows().orderBy('both').orderBy('n');
    assert.deepEqual(await ids(ordered), ['a', 'c', 'd', 'b']);
    assert.deepEqual(await ids(ordered.startAt(1, 2)), ['c', 'd', 'b']);
    assert.deepEqual(await ids(ordered.startAfter(1)), ['d', 'b']);
    assert.deepEqual(await ids(ordered.endBefore(2)), ['a', 'c']);
    assert.deepEqual(await ids(ordered.startAt(1).endAt(2, -5)), ['a', 'c', 'd']);
    assert.deepEqual(await ids(ordered.limit(2)), ['a', 'c']);
    assert.deepEqual(await ids(ordered.limitToLast(2)), ['d', 'b']);
    assert.deepEqual(await ids(ordered.offset(1).limit(2)), ['c', 'd']);
    assert.deepEqual(await ids(ordered.offset(9)), []);
    const last = (await ordered.limit(2).get()).docs[1];
    assert.deepEqual(await ids(ordered.startAfter(last)), ['d', 'b']);
    assert.deepEqual(await ids(rows().orderBy('__name__').startAfter('b').limit(2)), ['c', 'd']);
  });

  test('filters on the document ID support ranges and `in`', async () => {
    const name = FieldPath.documentId();
    assert.deepEqual(await ids(rows().where(name, '>', 'c').where(name, '<=', 'e')), ['d', 'e']);
    assert.deepEqual(await ids(rows().where(name, 'in', ['a', 'zz'])), ['a']);
  });

  test('a query can target a collection group or a subcollection', async () => {
    assert.deepEqual(await ids(db.collectionGroup('rows').where('n', '>=', 2)), ['b', 'c', 'g', 'h']);
    assert.deepEqual(await ids(db.collection('rows/a/rows')), ['h']);
  });

  test('select and fieldMask return only the named fields', async () => {
    const [doc] = (await rows().where('n', '==', 1).select('place.city', 'missing').get()).docs;
    assert.deepEqual(doc?.data(), { place: { city: 'Bern' } });
    const [bare] = (await rows().where('n', '==', 1).select().get()).docs;
    assert.deepEqual(bare?.data(), {});
    const [masked] = await db.getAll(db.doc('rows/a'), { fieldMask: ['n'] });
    assert.deepEqual(masked?.data(), { n: 1 });
  });

  test('orderBy sorts values of different types in the documented order', async () => {
    const inOrder = [
      null,
      false,
      true,
      Number.NaN,
      Number.NEGATIVE_INFINITY,
      -1,
      0.5,
      1,
      9_007_199_254_740_991,
      new Timestamp(1, 0),
      new Timestamp(1, 1_000),
      '',
      'a',
      'ab',
      '\uffee',
      '🐘',
      Buffer.from([1]),
      Buffer.from([1, 0]),
      db.doc('a/a'),
      db.doc('a/a/b/b'),
      db.doc('a/b'),
      new GeoPoint(1, 5),
      new GeoPoint(2, 1),
      [1, 2],
      [1, 2, 3],
      [2],
      { a: 1 },
      { a: 1, b: 0 },
      { a: 2 },
      { b: 0 },
    ];
    const batch = db.batch();
    // The document IDs are shuffled, so that their order differs from the order of the values.
    for (const [i, value] of inOrder.entries()) batch.set(db.doc(`types/${(i * 7) % 30}`), { value, i });
    await batch.commit();
    const found = await db.collection('types').orderBy('value').get();
    assert.deepEqual(
      found.docs.map((doc) => doc.get('i')),
      [...inOrder.keys()],
    );
  });

  test('rejects invalid filter and order combinations with an error that names the problem', async () => {
    await assert.rejects(
      rows()
        .where(
          'n',
          'in',
          Array.from({ length: 31 }, (_, i) => i),
        )
        .get(),
      /alternatives/,
    );
    await assert.rejects(rows().where('n', '!=', 1).where('other', '!=', 2).get(), /NOT_EQUAL/);
    const before = new Timestamp(1_000, 0);
    const twoLists = rows().where('tags', 'array-contains', 'x').where('other', 'array-contains-any', [1]);
    await assert.rejects(twoLists.get(), /ARRAY_CONTAINS.*in each disjunction/);
    const either = Filter.or(
      Filter.where('tags', 'array-contains', 'x'),
      Filter.where('tags', 'array-contains', 'z'),
    );
    assert.deepEqual(await ids(rows().where(either)), ['a', 'd']);
    await assert.rejects(rows().orderBy('__name__').orderBy('n').get(), /after order_by __name__/);
    await assert.rejects(rows().where('n', '>', 1).orderBy('__name__').get(), /after order_by __name__/);
    const past = db.runTransaction((tx) => tx.get(rows()), { readOnly: true, readTime: before });
    await assert.rejects(past, /FAILED_PRECONDITION.*too old/s);
  });

  test('a limited query on 10,000 documents takes under 50 ms of CPU time', async () => {
    for (let part = 0; part < 20; part++) {
      const batch = db.batch();
      for (let i = 0; i < 500; i++) batch.set(db.doc(`many/${part}-${i}`), { n: i % 100 });
      await batch.commit();
    }
    const query = db.collection('many').where('n', '>=', 5).orderBy('n').limit(2);
    const times: number[] = [];
    for (let i = 0; i < 15; i++) {
      const took = await cpuMillisecondsDuring(async () =>
        assert.deepEqual(
          (await query.get()).docs.map((doc) => doc.get('n')),
          [5, 5],
        ),
      );
      times.push(took);
    }
    const median = times.sort((a, b) => a - b)[7] ?? Number.NaN;
    // With an index, the query takes a few milliseconds. A full scan takes longer.
    assert.ok(median < 50, `the median is ${median} ms`);
  });
});
