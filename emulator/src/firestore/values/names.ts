/**
 * Parses resource names (projects/P/databases/D/documents/COLLECTION/ID/…) and checks them against the service's limits
 * (https://firebase.google.com/docs/firestore/quotas). An invalid name throws INVALID_ARGUMENT.
 */
import { invalidArgument } from '../../edge/status.ts';

/** Every stored document has a name, so this type omits parts that are cheap to derive, to save memory. */
export type DocumentName = Readonly<{
  /** The full resource name, used as the key in all maps. */
  full: string;
  /** The collection's path below `/documents`, for example `rooms/r1/messages`. */
  collection: string;
}>;

/**
 * The maximum size of a collection or document ID, the maximum size of a full name, and the maximum subcollection
 * depth.
 */
const MAX_ID_BYTES = 1_500;
const MAX_NAME_BYTES = 6 * 1024;
const MAX_DEPTH = 100;

/** Matches the IDs of documents imported from Datastore: a 64-bit integer in canonical form. */
const NUMERIC_ID_PATTERN = /^__id(0|-?[1-9]\d{0,18})__$/;
const [MIN_NUMERIC_ID, MAX_NUMERIC_ID] = [-(2n ** 63n), 2n ** 63n - 1n];

/** Returns the integer in an ID such as `__id7__`, or undefined for any other ID. */
export function numericId(id: string): bigint | undefined {
  const digits = id.startsWith('__id') ? NUMERIC_ID_PATTERN.exec(id)?.[1] : undefined;
  const idNumber = digits === undefined ? undefined : BigInt(digits);
  return idNumber !== undefined && idNumber >= MIN_NUMERIC_ID && idNumber <= MAX_NUMERIC_ID
    ? idNumber
    : undefined;
}

export const isReserved = (id: string): boolean => /^__.*__$/s.test(id);

/** Checks `projects/P/databases/D` and returns it. */
export function parseDatabase(name: string): string {
  if (!/^projects\/[^/]+\/databases\/[^/]+$/.test(name)) {
    throw invalidArgument(`"${name}" is not a database: want projects/PROJECT/databases/DATABASE`);
  }
  return name;
}

/** Returns the database name from a document name or a parent name. */
export function databaseOf(name: string): string {
  return parseDatabase(name.split('/', 4).join('/'));
}

export function parseDocument(fullName: string, database: string): DocumentName {
  const segments = parsePath(fullName, database);
  if (segments.length === 0 || segments.length % 2 !== 0) {
    throw invalidArgument(
      `"${fullName}" is not a document: want an even number of segments after /documents/`,
    );
  }
  return { full: fullName, collection: segments.slice(0, -1).join('/') };
}

const lastSegment = (path: string): string => path.slice(path.lastIndexOf('/') + 1);

export const idOf = ({ full }: DocumentName): string => lastSegment(full);
export const collectionIdOf = ({ collection }: DocumentName): string => lastSegment(collection);
/** Returns the path relative to `/documents`, for example `rooms/r1/messages/m1`. */
export const pathOf = (name: DocumentName): string => `${name.collection}/${idOf(name)}`;

/**
 * Parses the parent of a collection into path segments. The parent is a document or the root, which has no segments.
 */
export function parseParent(fullName: string, database: string): readonly string[] {
  const segments = fullName === `${database}/documents` ? [] : parsePath(fullName, database);
  if (segments.length % 2 !== 0) {
    throw invalidArgument(`"${fullName}" is not a parent: want the root or the name of a document`);
  }
  return segments;
}

export function checkCollectionId(id: string): void {
  if (id.includes('/')) throw invalidArgument(`"${id}" is not a collection ID: it contains a slash`);
  checkId(id, id);
}

function parsePath(fullName: string, database: string): readonly string[] {
  const documentsRoot = `${database}/documents/`;
  if (!fullName.startsWith(documentsRoot))
    throw invalidArgument(`"${fullName}" is not below "${documentsRoot}"`);
  if (Buffer.byteLength(fullName) > MAX_NAME_BYTES) {
    throw invalidArgument(`the name "${fullName.slice(0, 80)}…" is longer than ${MAX_NAME_BYTES} bytes`);
  }
  const segments = fullName.slice(documentsRoot.length).split('/');
  if (segments.length > 2 * MAX_DEPTH) {
    throw invalidArgument(`"${fullName.slice(0, 80)}…" has more than ${MAX_DEPTH} levels of collections`);
  }
  segments.forEach((segment, index) => checkId(segment, fullName, index % 2 === 1));
  return segments;
}

function checkId(id: string, fullName: string, isDocumentId = false): void {
  if (id === '') throw invalidArgument(`"${fullName}" has an empty segment`);
  if (id === '.' || id === '..') throw invalidArgument(`"${fullName}": an ID may not be "${id}"`);
  if (isReserved(id) && !(isDocumentId && numericId(id) !== undefined))
    throw invalidArgument(`"${fullName}": the ID "${id}" matches the reserved pattern __.*__`);
  if (id.length * 3 > MAX_ID_BYTES && Buffer.byteLength(id) > MAX_ID_BYTES) {
    throw invalidArgument(`"${fullName.slice(0, 80)}…": an ID is longer than ${MAX_ID_BYTES} bytes`);
  }
}
