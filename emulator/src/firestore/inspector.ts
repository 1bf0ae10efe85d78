/**
 * Read-only access to the committed documents of all databases, for inspection by a person. It takes no locks,
 * allocates no read timestamp, and does not count as a call for fault injection.
 */
import { takeFirstSorted } from '../collections/first-sorted.ts';
import type { Database } from './database/database.ts';
import type { Doc } from './values/doc.ts';
import { idOf } from './values/names.ts';
import type { Fields, Value } from './values/values.ts';

export type CollectionLook = Readonly<{
  /** `projects/P/databases/D`. */
  database: string;
  /** The path relative to `/documents`, for example `rooms/r1/messages`. */
  path: string;
  documents: number;
}>;

/**
 * A document with plain JavaScript values: a timestamp is a Date, bytes are a Buffer, and an integer above 2^53 is a
 * bigint.
 */
export type DocumentLook = Readonly<{
  id: string;
  fields: Readonly<Record<string, unknown>>;
  createdMs: number;
  updatedMs: number;
}>;

export type FirestoreLook = Readonly<{
  collections(): readonly CollectionLook[];
  /**
   * Returns up to `limit` documents whose IDs sort after `afterId`, in ID order. Returns an empty list if the collection
   * does not exist.
   */
  documents(database: string, path: string, limit: number, afterId?: string): readonly DocumentLook[];
  document(database: string, path: string, id: string): DocumentLook | undefined;
}>;

export function createFirestoreInspector(databases: ReadonlyMap<string, Database>): FirestoreLook {
  return {
    collections: () =>
      [...databases].flatMap(([database, each]) => {
        const { committed } = each;
        return [...committed.collections()]
          .map((path) => ({ database, path, documents: committed.countIn(path) }))
          .toSorted((a, b) => (a.path < b.path ? -1 : 1));
      }),
    documents(database, path, limit, afterId = '') {
      const docs = databases.get(database)?.committed.collection(path) ?? [];
      return takeFirstSorted(
        afterId === '' ? docs : documentsAfter(docs, afterId),
        limit,
        (left, right) => idOf(left.name) < idOf(right.name),
      ).map(toPlainDocument);
    },
    document(database, path, id) {
      const name = { full: `${database}/documents/${path}/${id}`, collection: path };
      const doc = databases.get(database)?.committed.get(name);
      return doc && toPlainDocument(doc);
    },
  };
}

const toPlainDocument = (doc: Doc): DocumentLook => ({
  id: idOf(doc.name),
  fields: toPlainFields(doc.fields),
  createdMs: doc.createTime / 1_000,
  updatedMs: doc.updateTime / 1_000,
});

function* documentsAfter(docs: Iterable<Doc>, afterId: string): Iterable<Doc> {
  for (const doc of docs) if (idOf(doc.name) > afterId) yield doc;
}

const toPlainFields = (fields: Fields): Readonly<Record<string, unknown>> =>
  Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, toPlainValue(value)]));

function toPlainValue(value: Value): unknown {
  switch (value.valueType) {
    case 'nullValue':
      return null;
    case 'booleanValue':
      return value.booleanValue;
    case 'integerValue':
      return Number.isSafeInteger(Number(value.integerValue))
        ? Number(value.integerValue)
        : BigInt(value.integerValue);
    case 'doubleValue':
      return value.doubleValue;
    case 'timestampValue':
      return new Date(Number(value.timestampValue.seconds) * 1_000 + value.timestampValue.nanos / 1_000_000);
    case 'stringValue':
      return value.stringValue;
    case 'bytesValue':
      return value.bytesValue;
    case 'referenceValue':
      return value.referenceValue;
    case 'geoPointValue':
      return { ...value.geoPointValue };
    case 'arrayValue':
      return value.arrayValue.values.map(toPlainValue);
    case 'mapValue':
      return toPlainFields(value.mapValue.fields);
  }
}
