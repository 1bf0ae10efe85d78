/**
 * The state of the Firestore emulator as plain JSON data. Documents use Google's JSON format, and `{}` is an empty
 * server.
 *     databases[]
 *       name        projects/P/databases/D
 *       documents[] Document: name, fields, createTime and updateTime as RFC 3339 to the microsecond
 *       latestTime  the latest timestamp that the database has issued (optional)
 *
 * Update times are preserved, so preconditions give the same results after a load. New update times are later than
 * all saved times. TTL policies also apply to loaded documents, including those that have already expired.
 *
 * Transactions, listeners and older versions are not saved. A transaction from before the load counts as expired,
 * so clients retry it. A read at a time before the load fails with UNIMPLEMENTED.
 */
import {
  checkAtLocation,
  assertUnique,
  mapLazily,
  list,
  longList,
  optional,
  type Reader,
  record,
  invalidValueError,
  text,
  time,
  formatEpochMicros,
} from '../json/saved-json.ts';
import { mapSteps, type Steps } from '../collections/steps.ts';
import type { Database } from './database/database.ts';
import type { Doc } from './values/doc.ts';
import { parseDatabase, parseDocument } from './values/names.ts';
import { fields, saveFields } from './saved-values.ts';
import { checkDocumentSize } from './values/size.ts';
import { fromWire, type Microseconds } from './values/time.ts';

type ParsedDatabase = Readonly<{ name: string; docs: readonly Doc[]; latestTime: Microseconds }>;

/**
 * The latest time that a saved state may contain. A JavaScript number represents microsecond timestamps exactly only
 * until the year 2255.
 */
const MAX_TIME_MICROSECONDS: Microseconds = Number.MAX_SAFE_INTEGER;

const micros: Reader<Microseconds> = (value, location) => {
  const micros = checkAtLocation(location, () => fromWire(time(value, location), 'the time'));
  if (micros >= 0 && micros <= MAX_TIME_MICROSECONDS) return micros;
  throw invalidValueError(location, value, 'a time from 1970 to the year 2255');
};

const SAVED_DOCUMENT_SCHEMA = record({
  name: text,
  fields: optional(fields, fields({}, '')),
  createTime: micros,
  updateTime: micros,
});

const SAVED_STATE_SCHEMA = record({
  databases: optional(
    list(
      record({
        name: text,
        documents: longList(SAVED_DOCUMENT_SCHEMA, 'name'),
        latestTime: optional(micros, 0),
      }),
    ),
    [],
  ),
});

export function captureFirestore(databases: ReadonlyMap<string, Database>): object {
  return { databases: [...databases].map(([name, database]) => saveDatabase(name, database)) };
}

function saveDatabase(name: string, database: Database): object {
  const documents = database.committed
    .all()
    .values()
    .flatMap((docs) => mapLazily(docs, saveDocument));
  const latestTimestamp = database.current().readTime;
  return { name, documents, ...(latestTimestamp > 0 && { latestTime: formatEpochMicros(latestTimestamp) }) };
}

const saveDocument = ({ name, fields: documentFields, createTime, updateTime }: Doc): object => ({
  name: name.full,
  fields: saveFields(documentFields),
  createTime: formatEpochMicros(createTime),
  updateTime: formatEpochMicros(updateTime),
});

/** Validates and parses a saved state. Throws a one-line error that gives the location of the invalid data. */
export function parseFirestore(savedState: unknown): Steps<readonly ParsedDatabase[]> {
  const { databases } = SAVED_STATE_SCHEMA(savedState, 'firestore');
  assertUnique(databases, 'firestore.databases', '.name', ({ name }) => name);
  return mapSteps(databases, function* ({ name, documents, latestTime }, index) {
    checkAtLocation(`firestore.databases[${index}].name`, () => parseDatabase(name));
    const docs: Doc[] = [];
    let latestTimestamp = latestTime;
    yield* documents((document, location) => {
      docs.push(toDoc(document, name, location));
      latestTimestamp = Math.max(latestTimestamp, document.updateTime);
    });
    return { name, docs, latestTime: latestTimestamp };
  });
}

function toDoc(document: ReturnType<typeof SAVED_DOCUMENT_SCHEMA>, database: string, location: string): Doc {
  const name = checkAtLocation(`${location}.name`, () => parseDocument(document.name, database));
  if (document.createTime > document.updateTime) {
    throw invalidValueError(
      `${location}.createTime`,
      formatEpochMicros(document.createTime),
      'a time not after updateTime',
    );
  }
  checkAtLocation(location, () => checkDocumentSize(name, document.fields));
  return { ...document, name };
}
