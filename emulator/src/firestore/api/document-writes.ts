/**
 * Implements CreateDocument, UpdateDocument and DeleteDocument. Each commits a single write, and returns the document
 * as of that commit.
 */
import { randomInt } from 'node:crypto';
import { invalidArgument } from '../../edge/status.ts';
import type { Database } from '../database/database.ts';
import { checkCollectionId, databaseOf, parseParent } from '../values/names.ts';
import type { WirePrecondition } from '../database/preconditions.ts';
import { parseMask, toWireDocument } from './requests.ts';
import type { WireValue } from '../values/values.ts';
import type { WireMask, WireWrite } from '../database/writes.ts';

type WireDocument = Readonly<{ name: string; fields: Readonly<Record<string, WireValue>> }> | null;
type DatabaseLookup = (name: string) => Database;

export type CreateDocumentRequest = Readonly<{
  parent: string;
  collectionId: string;
  /** If empty, an ID is generated. */
  documentId: string;
  document: WireDocument;
  mask: WireMask;
}>;
export type UpdateDocumentRequest = Readonly<{
  document: WireDocument;
  updateMask: WireMask;
  mask: WireMask;
  currentDocument: WirePrecondition;
}>;
export type DeleteDocumentRequest = Readonly<{ name: string; currentDocument: WirePrecondition }>;

/** Generated IDs have 20 letters and digits, like those of Google's clients. */
const ID_LENGTH = 20;
const ID_CHARACTERS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789';

export async function createDocument(
  getDatabase: DatabaseLookup,
  request: CreateDocumentRequest,
  signal: AbortSignal,
) {
  const { parent, collectionId, documentId, document, mask } = request;
  if (document !== null && document.name !== '') {
    throw invalidArgument(`the name of a document to be created must not be set; it is "${document.name}"`);
  }
  parseParent(parent, databaseOf(parent));
  checkCollectionId(collectionId);
  const name = `${parent}/${collectionId}/${documentId === '' ? newId() : documentId}`;
  const update = { name, fields: document?.fields ?? {} };
  const currentDocument: WirePrecondition = { conditionType: 'exists', exists: false };
  return await commitWrite(
    getDatabase,
    name,
    { ...WRITE_DEFAULTS, operation: 'update', update, currentDocument },
    mask,
    signal,
  );
}

export async function updateDocument(
  getDatabase: DatabaseLookup,
  { document: update, updateMask, mask, currentDocument }: UpdateDocumentRequest,
  signal: AbortSignal,
) {
  if (update === null) throw invalidArgument('UpdateDocument needs a document');
  const wireWrite: WireWrite = {
    ...WRITE_DEFAULTS,
    operation: 'update',
    update,
    updateMask,
    currentDocument,
  };
  return await commitWrite(getDatabase, update.name, wireWrite, mask, signal);
}

export async function deleteDocument(
  getDatabase: DatabaseLookup,
  { name, currentDocument }: DeleteDocumentRequest,
  signal: AbortSignal,
) {
  const wireWrite: WireWrite = { ...WRITE_DEFAULTS, operation: 'delete', delete: name, currentDocument };
  await getDatabase(databaseOf(name)).commit([wireWrite], undefined, signal);
  return {};
}

const WRITE_DEFAULTS = { updateMask: null, updateTransforms: [], currentDocument: null };

async function commitWrite(
  getDatabase: DatabaseLookup,
  name: string,
  wireWrite: WireWrite,
  wireMask: WireMask,
  signal: AbortSignal,
) {
  const mask = parseMask(wireMask);
  const { results } = await getDatabase(databaseOf(name)).commit([wireWrite], undefined, signal);
  const doc = results[0]?.doc;
  if (doc === undefined) throw new Error(`the write of ${name} left no document`);
  return toWireDocument(doc, mask);
}

const newId = (): string =>
  Array.from({ length: ID_LENGTH }, () => ID_CHARACTERS.charAt(randomInt(ID_CHARACTERS.length))).join('');
