/**
 * Generates random sequences of Firestore calls, in Google's JSON form. In document names, `~` stands for the database
 * root. The calls use few distinct fields and values, so that filters often match. The values are edge cases of
 * Firestore's ordering across types.
 */
import fc from 'fast-check';

const of = fc.constantFrom;
const rarely = <T>(arbitrary: fc.Arbitrary<T>) =>
  fc.oneof({ weight: 3, arbitrary: of(undefined) }, { weight: 1, arbitrary });
const some = <T>(arbitrary: fc.Arbitrary<T>, maxLength: number) =>
  fc.array(arbitrary, { minLength: 1, maxLength });

const name = of('~/c/a', '~/c/b', '~/c/B', '~/c/é', '~/c/a-', '~/c/__id7__', '~/c/a/c/x', '~/c/gone/d/y');
const fieldPath = of('x', 'x', 'x', 'y', 'y', 'x.k');
const field = fc.record({ fieldPath });

const small = of('0', '1', '2').map((integerValue) => ({ integerValue }));
const number = fc.oneof(
  small,
  of('-1', '9007199254740993', '9223372036854775807').map((integerValue) => ({ integerValue })),
  of(1, 1.5, 2 ** 53, '-0', 'NaN', 'Infinity', '-Infinity').map((doubleValue) => ({ doubleValue })),
);
const scalar = fc.oneof(
  small,
  number,
  of<object>(
    { nullValue: null },
    { booleanValue: false },
    ...['', 'a', '\uffee', '😀'].map((stringValue) => ({ stringValue })),
    { bytesValue: 'YQ==' },
    { timestampValue: '2020-01-01T00:00:00.000001Z' },
    { referenceValue: '~/c/a' },
    { geoPointValue: { latitude: 1, longitude: -1 } },
  ),
);
const elements = fc.record({ values: some(scalar, 3) });
const list = fc.record({ arrayValue: elements });
const map = fc.record({
  mapValue: fc.record({ fields: fc.dictionary(of('k', 'l'), scalar, { maxKeys: 2 }) }),
});
const value = fc.oneof(scalar, scalar, scalar, list, map);

const document = fc.record({ name, fields: fc.record({ x: value, y: value }, { requiredKeys: [] }) });
const transform = fc.oneof(
  ...['increment', 'maximum', 'minimum'].map((how) => fc.record({ fieldPath, [how]: number })),
  ...['appendMissingElements', 'removeAllFromArray'].map((how) => fc.record({ fieldPath, [how]: elements })),
);
const currentDocument = rarely(fc.record({ exists: fc.boolean() }));
const update = fc.record({
  update: document,
  updateMask: of(undefined, ...[[], ['x'], ['x.k'], ['x.k', 'y']].map((fieldPaths) => ({ fieldPaths }))),
  updateTransforms: fc.array(transform, { maxLength: 2 }),
  currentDocument,
});
const writes = some(fc.oneof(update, update, fc.record({ delete: name, currentDocument })), 2);

const COMPARISONS = [
  'EQUAL',
  'NOT_EQUAL',
  'LESS_THAN',
  'LESS_THAN_OR_EQUAL',
  'GREATER_THAN',
  'GREATER_THAN_OR_EQUAL',
];
const comparison = fc.record({
  fieldFilter: fc.record({ field, op: of(...COMPARISONS, 'ARRAY_CONTAINS'), value }),
});
const condition = fc.oneof(
  comparison,
  comparison,
  fc.record({ fieldFilter: fc.record({ field, op: of('IN', 'NOT_IN', 'ARRAY_CONTAINS_ANY'), value: list }) }),
  fc.record({ unaryFilter: fc.record({ field, op: of('IS_NULL', 'IS_NAN', 'IS_NOT_NULL', 'IS_NOT_NAN') }) }),
);
const composite = fc.record({
  compositeFilter: fc.record({ op: of('AND', 'OR'), filters: fc.tuple(condition, condition) }),
});
const cursor = rarely(fc.record({ values: fc.tuple(value), before: fc.boolean() }));
const unordered = {
  from: fc.tuple(fc.record({ collectionId: of('c'), allDescendants: fc.boolean() })),
  where: fc.oneof(of(undefined), condition, condition, composite),
  limit: rarely(fc.nat(3)),
  offset: rarely(fc.nat(2)),
};
const orderBy = fc.uniqueArray(fc.record({ field, direction: of('ASCENDING', 'DESCENDING') }), {
  minLength: 1,
  maxLength: 2,
  selector: (order) => order.field.fieldPath,
});
const query = fc.oneof(
  fc.record(unordered),
  fc.record({ ...unordered, orderBy, startAt: cursor, endAt: cursor }),
);
const aggregation = fc.oneof(
  of({ count: {} }, { count: { upTo: 2 } }),
  fc.record({ sum: fc.record({ field }) }),
  fc.record({ avg: fc.record({ field }) }),
);

const step = fc.oneof(
  { weight: 3, arbitrary: fc.record({ do: of('commit'), writes }) },
  { weight: 6, arbitrary: fc.record({ do: of('query'), query }) },
  { weight: 1, arbitrary: fc.record({ do: of('aggregate'), query, aggregation }) },
  {
    weight: 1,
    arbitrary: fc.record({
      do: of('list'),
      showMissing: fc.boolean(),
      mask: rarely(fc.record({ fieldPaths: some(fieldPath, 1) })),
    }),
  },
  { weight: 1, arbitrary: fc.record({ do: of('transaction', 'rollback', 'readOnly'), name, writes }) },
  { weight: 1, arbitrary: fc.record({ do: of('listen'), query, document }) },
);
const set = fc.record({ do: of('set'), document });

type ValueOf<Arbitrary> = Arbitrary extends fc.Arbitrary<infer Value> ? Value : never;
export type FirestoreStep = ValueOf<typeof step | typeof set>;

export const firestorePrograms: fc.Arbitrary<readonly FirestoreStep[]> = fc
  .tuple(fc.array(set, { minLength: 3, maxLength: 6 }), fc.array(step, { minLength: 4, maxLength: 8 }))
  .map((parts) => parts.flat());
