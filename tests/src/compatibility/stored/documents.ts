/**
 * Converts a Firestore database to readable JSON and back.
 *
 * A value that JSON cannot represent becomes an object with one tag: `$timestamp` (RFC 3339 with nanoseconds), `$utf8`
 * (bytes that are printable ASCII) or `$base64` (other bytes). Any other type is rejected rather than changed.
 */
import { type DocumentReference, type Firestore, Timestamp } from '@google-cloud/firestore';

type Json = null | boolean | number | string | readonly Json[] | Fields;
type Fields = { readonly [name: string]: Json };

/** The fields of each document, by the document's path. */
export type Documents = Readonly<Record<string, Fields>>;

/** Reads every document, including subcollections of missing documents. Paths and field names are sorted. */
export async function dumpDocuments(firestore: Firestore): Promise<Documents> {
  const found: [string, Fields][] = [];
  async function visit(parent: Firestore | DocumentReference): Promise<void> {
    for (const collection of await parent.listCollections()) {
      for (const reference of await collection.listDocuments()) {
        const data = (await reference.get()).data();
        if (data) found.push([reference.path, encodeFields(data)]);
        await visit(reference);
      }
    }
  }
  await visit(firestore);
  return Object.fromEntries(found.toSorted(byName));
}

/** Writes the documents. Firestore assigns new create and update times. */
export async function loadDocuments(firestore: Firestore, documents: Documents): Promise<void> {
  const batch = firestore.batch();
  for (const [path, fields] of Object.entries(documents)) {
    batch.set(firestore.doc(path), decodeFields(fields));
  }
  await batch.commit();
}

const byName = ([a]: [string, unknown], [b]: [string, unknown]): number => (a < b ? -1 : 1);

function encodeFields(fields: object): Fields {
  const sorted = Object.entries(fields).toSorted(byName);
  return Object.fromEntries(sorted.map(([name, value]) => [name, encode(value)]));
}

function encode(value: unknown): Json {
  if (value === null || typeof value === 'boolean' || typeof value === 'string') return value;
  if (typeof value === 'number' && Math.abs(value) <= Number.MAX_SAFE_INTEGER) return value;
  if (Array.isArray(value)) return value.map(encode);
  if (value instanceof Timestamp) {
    const seconds = new Date(value.seconds * 1000).toISOString().slice(0, -5);
    return { $timestamp: `${seconds}.${String(value.nanoseconds).padStart(9, '0')}Z` };
  }
  if (value instanceof Uint8Array) {
    const bytes = Buffer.from(value);
    const isPrintable = bytes.every((byte) => byte >= 0x20 && byte < 0x7f);
    return isPrintable ? { $utf8: bytes.toString() } : { $base64: bytes.toString('base64') };
  }
  if (typeof value === 'object' && Object.getPrototypeOf(value) === Object.prototype) {
    return encodeFields(value);
  }
  throw new TypeError('A fixture cannot represent this Firestore value exactly.', { cause: value });
}

function decodeFields(fields: object): Record<string, unknown> {
  return Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, decode(value)]));
}

function decode(value: unknown): unknown {
  if (value === null || typeof value !== 'object') return value;
  if (Array.isArray(value)) return value.map(decode);
  if ('$utf8' in value) return Buffer.from(String(value.$utf8));
  if ('$base64' in value) return Buffer.from(String(value.$base64), 'base64');
  if ('$timestamp' in value) {
    const [seconds, nanoseconds] = String(value.$timestamp).slice(0, -1).split('.');
    return new Timestamp(Date.parse(`${seconds}Z`) / 1000, Number(nanoseconds));
  }
  return decodeFields(value);
}
