/**
 * Computes a document's size by the service's rules and enforces the 1 MiB limit
 * (https://firebase.google.com/docs/firestore/storage-size). A larger document is rejected with INVALID_ARGUMENT.
 */
import { invalidArgument } from '../../edge/status.ts';
import { type DocumentName, pathOf } from './names.ts';
import { type Fields, type Value, vectorOf } from './values.ts';

const MAX_DOCUMENT_BYTES = 1_048_576;
/** The maximum size of one string or bytes value: 1 MiB minus 89 bytes. */
const MAX_VALUE_BYTES = 1_048_487;

const stringSize = (text: string): number => Buffer.byteLength(text) + 1;
/**
 * Returns the storage size of a document name, given its path. Firestore counts one extra byte per ID. The path's
 * slashes and the one byte that `stringSize` adds account for those bytes.
 */
export const nameSize = (path: string): number => stringSize(path) + 16;

export const documentSize = (name: DocumentName, fields: Fields): number =>
  nameSize(pathOf(name)) + fieldsSize(fields) + 32;

/** Returns the document's size in bytes. Throws INVALID_ARGUMENT if the document or one of its values is too large. */
export function checkDocumentSize(name: DocumentName, fields: Fields): number {
  const size = documentSize(name, fields);
  if (size > MAX_DOCUMENT_BYTES) {
    throw invalidArgument(
      `the document "${name.full}" cannot be written because its size (${size} bytes) exceeds the maximum of ${MAX_DOCUMENT_BYTES} bytes`,
    );
  }
  return size;
}

function fieldsSize(fields: Fields): number {
  let size = 0;
  for (const [name, value] of Object.entries(fields)) size += stringSize(name) + valueSize(value, name);
  return size;
}

/** Returns the value's size in bytes. `fieldName` names the field in the error if the value is too large. */
export function valueSize(value: Value, fieldName: string): number {
  switch (value.valueType) {
    case 'nullValue':
    case 'booleanValue':
      return 1;
    case 'integerValue':
    case 'doubleValue':
    case 'timestampValue':
      return 8;
    case 'geoPointValue':
      return 16;
    case 'stringValue':
      return checkValueSize(stringSize(value.stringValue), 1, fieldName);
    case 'bytesValue':
      return checkValueSize(value.bytesValue.length, 0, fieldName);
    case 'referenceValue':
      return nameSize(value.referenceValue.split('/').slice(5).join('/'));
    case 'arrayValue':
      return value.arrayValue.values.reduce((sum, element) => sum + valueSize(element, fieldName), 0);
    case 'mapValue': {
      const vectorElements = vectorOf(value);
      return vectorElements === undefined
        ? fieldsSize(value.mapValue.fields) + 32
        : vectorElements.length * 8;
    }
  }
}

function checkValueSize(size: number, overhead: number, fieldName: string): number {
  if (size - overhead <= MAX_VALUE_BYTES) return size;
  throw invalidArgument(
    `the value of "${fieldName}" is longer than ${MAX_VALUE_BYTES} bytes (it has ${size - overhead})`,
  );
}
