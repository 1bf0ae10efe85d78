/**
 * Enforces the limits on a document's index entries. A write that exceeds a limit fails with INVALID_ARGUMENT and
 * changes nothing. A single-field exemption removes that field's entries. The entries are counted exactly only if a
 * cheap upper bound exceeds a limit.
 */
import { invalidArgument, type StatusError } from '../../edge/status.ts';
import type { IndexDefinitions } from './index-definitions.ts';
import {
  distinctElements,
  hasComposites,
  type IndexUsage,
  indexUsage,
  indexUsageAtMost,
} from './index-entries.ts';
import { type DocumentName, pathOf } from '../values/names.ts';
import type { Fields } from '../values/values.ts';

/** Throws INVALID_ARGUMENT if the document exceeds an index entry limit. */
export type IndexEntryCheck = (name: DocumentName, fields: Fields, documentBytes: number) => void;

/** These three limits are listed as "hard limits" at https://firebase.google.com/docs/firestore/quotas#indexes. */
const MAX_ENTRIES = 40_000;
/** The maximum size of one index entry, 7.5 KiB. */
const MAX_ENTRY_BYTES = 7_680;
/** The maximum total size of a document's index entries, 8 MiB. */
const MAX_TOTAL_BYTES = 8 * 1024 * 1024;
/**
 * The maximum length of the field list in an error message. An index can have more field names than fit in a gRPC
 * trailer.
 */
const MAX_FIELD_LIST_LENGTH = 200;

/**
 * A document up to this size cannot exceed the limits if it has only single-field indexes.
 *
 * A field takes at least two bytes and has up to four entries. An array element takes at least one byte (unless it is
 * empty) and has up to two entries. So a document has at most three entries per byte.
 *
 * An entry has three parts, each no larger than the document: the document's name, its parent's name, and a path with a
 * value. It also has 48 extra bytes. The total is at most 3 × 900 × (3 × 900 + 48) bytes, which is less than 8 MiB.
 */
const SMALL_DOCUMENT_BYTES = 900;

/**
 * Enforces the documented limits. A third-party recording of the service (https://github.com/t-k/fireemu) differs in
 * places: it counts each array element twice, rejects some single-field entries of 5,531 bytes or more, and accepts a
 * document whose entries total more than 8 MiB.
 */
export function indexEntryCheck(definitions: IndexDefinitions): IndexEntryCheck {
  return (name, fields, documentBytes) => {
    if (documentBytes <= SMALL_DOCUMENT_BYTES && !hasComposites(definitions, name)) return;
    if (isWithinLimits(indexUsageAtMost(definitions, name, fields, documentBytes))) return;
    // Removing duplicate array elements is slow and rarely needed, so first check with the duplicates included.
    if (isWithinLimits(indexUsage(definitions, name, fields, (elements) => elements))) return;
    const usage = indexUsage(definitions, name, fields, distinctElements);
    if (!isWithinLimits(usage)) throw limitError(usage, `/${pathOf(name)}`);
  };
}

const isWithinLimits = ({ count, bytes, largest }: IndexUsage): boolean =>
  count <= MAX_ENTRIES && bytes <= MAX_TOTAL_BYTES && largest.bytes <= MAX_ENTRY_BYTES;

/**
 * Builds the error with the service's observed wording, which is not documented. The text in parentheses is added by
 * this emulator.
 *
 * "too many index entries for entity" appears in many reports
 * (https://firebeast.dev/tips/too-many-index-entries-for-entity). "Index entry is too large." appears only in the
 * fireemu recording. The service returns "Transaction too big. Decrease transaction size." if the documents and entries
 * of one commit are too large (https://github.com/firebase/firebase-tools/issues/1036). Its message for a single
 * document whose entries are too large in total is unknown.
 */
function limitError({ count, bytes, largest }: IndexUsage, path: string): StatusError {
  if (count > MAX_ENTRIES) return invalidArgument(`too many index entries for entity ${path}`);
  if (largest.bytes > MAX_ENTRY_BYTES) {
    const fieldList = largest.fields.join(', ');
    const fields =
      fieldList.length > MAX_FIELD_LIST_LENGTH ? `${fieldList.slice(0, MAX_FIELD_LIST_LENGTH)}…` : fieldList;
    return invalidArgument(
      `Index entry is too large. (${fields} of ${path}: ${largest.bytes} bytes, at most ${MAX_ENTRY_BYTES})`,
    );
  }
  return invalidArgument(
    `Transaction too big. Decrease transaction size. (the index entries of ${path}: ${bytes} bytes, at most ${MAX_TOTAL_BYTES})`,
  );
}
