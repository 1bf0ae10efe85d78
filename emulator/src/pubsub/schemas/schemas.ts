/**
 * Stores all schemas and their revisions in memory, oldest revision first. Changes are atomic, and revisions are
 * immutable. If a topic refers to a deleted schema or revision, publishing to that topic fails.
 */
import { randomBytes } from 'node:crypto';
import { status } from '@grpc/grpc-js';
import { invalidArgument, notFound, StatusError } from '../../edge/status.ts';
import { alreadyExists, assertName, throwMissingResource } from '../names.ts';
import { timestamp, type Timestamp } from '../wire.ts';
import { avro } from './avro.ts';
import type { MessageValidator, SchemaLanguage, SchemaType } from './language.ts';
import { protocolBuffer } from './protocol-buffer.ts';

/** google.pubsub.v1.Schema: one revision. */
export type Schema = Readonly<{
  name: string;
  type: SchemaType;
  definition: string;
  revisionId: string;
  revisionCreateTime: Timestamp;
}>;

export type Revision = Readonly<{ schema: Schema; validator: MessageValidator }>;

/** The schema fields in a request. */
export type SchemaDefinition = Readonly<{ type: string; definition: string }>;

export type Schemas = Readonly<{
  /** Throws INVALID_ARGUMENT for an invalid definition, and ALREADY_EXISTS if the name is in use. */
  create(name: string, definition: SchemaDefinition | null): Schema;
  /**
   * Adds a revision. Throws INVALID_ARGUMENT if it is invalid or incompatible with any existing revision, and
   * RESOURCE_EXHAUSTED for a 21st revision.
   */
  commit(name: string, definition: SchemaDefinition | null): Schema;
  /** Adds a new revision that copies the given revision. */
  rollback(name: string, revisionId: string): Schema;
  /**
   * Returns the revision that `reference` names as `schema@revisionId`, or the latest revision if it has no `@`. Throws
   * NOT_FOUND if it does not exist, and INVALID_ARGUMENT for a malformed name. The other lookups throw the same errors.
   */
  get(reference: string): Revision;
  /** Returns the schema's revisions, oldest first. */
  revisions(name: string): readonly Revision[];
  /** Returns undefined if the schema does not exist. */
  find(name: string): readonly Revision[] | undefined;
  /** Returns the object that the schema's IAM policy is attached to. */
  holder(name: string): object;
  remove(name: string): void;
  /** Deletes a revision and returns it. Throws INVALID_ARGUMENT if it is the schema's only revision. */
  removeRevision(reference: string): Schema;
  names(): Iterable<string>;
  /** Adds a schema from saved state. */
  restore(name: string, revisions: readonly Revision[]): void;
  clear(): void;
}>;

/** Pub/Sub's limits for schemas: https://cloud.google.com/pubsub/docs/schemas#quotas_and_limits_for_schemas */
const MAX_DEFINITION_BYTES = 300_000;
export const MAX_REVISIONS = 20;

const LANGUAGES: Readonly<Record<SchemaType, SchemaLanguage>> = {
  AVRO: avro,
  PROTOCOL_BUFFER: protocolBuffer,
};

export function createSchemas(now: () => number): Schemas {
  const schemasByName = new Map<string, { revisions: readonly Revision[] }>();
  const getSchemaEntry = (name: string) => schemasByName.get(name) ?? throwMissingResource('schemas', name);
  const getRevisions = (name: string): readonly Revision[] => getSchemaEntry(name).revisions;
  const storeRevisions = (name: string, revisions: readonly Revision[]): void => {
    const existingEntry = schemasByName.get(name);
    if (existingEntry === undefined) schemasByName.set(name, { revisions });
    else existingEntry.revisions = revisions;
  };
  const addRevision = (
    name: string,
    existingRevisions: readonly Revision[],
    input: Readonly<{ type: SchemaType; definition: string }>,
  ): Schema => {
    if (existingRevisions.length >= MAX_REVISIONS) {
      throw new StatusError(status.RESOURCE_EXHAUSTED, 'Already at maximum number of schema revisions');
    }
    const revisionId = generateRevisionId(existingRevisions);
    const revisionCreateTime = nextCreateTime(existingRevisions.at(-1), timestamp(now()));
    const schema = { name, ...input, revisionId, revisionCreateTime };
    storeRevisions(name, [...existingRevisions, revisionOf(schema)]);
    return schema;
  };
  return {
    create(name, definition) {
      assertName('schemas', name);
      const input = validateDefinition(definition);
      if (schemasByName.has(name)) throw alreadyExists(name);
      return addRevision(name, [], input);
    },
    commit(name, definition) {
      const existingRevisions = getRevisions(name);
      const input = validateDefinition(definition);
      assertCompatible(name, input, existingRevisions);
      return addRevision(name, existingRevisions, input);
    },
    rollback(name, revisionId) {
      const existingRevisions = getRevisions(name);
      const { type, definition } = findRevision(existingRevisions, revisionId).schema;
      return addRevision(name, existingRevisions, { type, definition });
    },
    get(reference) {
      const [name, revisionId] = splitReference(reference);
      const revisions = getRevisions(name);
      return revisionId === undefined ? latestRevision(revisions) : findRevision(revisions, revisionId);
    },
    revisions: getRevisions,
    find: (name) => schemasByName.get(name)?.revisions,
    holder: getSchemaEntry,
    remove(name) {
      getRevisions(name);
      schemasByName.delete(name);
    },
    removeRevision(reference) {
      const [name, revisionId] = splitReference(reference);
      if (revisionId === undefined) {
        throw invalidArgument(
          `The name has no revision ID: ${reference}. It must end with @ and a revision ID.`,
        );
      }
      const revisions = getRevisions(name);
      const removedRevision = findRevision(revisions, revisionId);
      if (revisions.length === 1)
        throw invalidArgument('Cannot delete last revision. Please use DeleteSchema.');
      storeRevisions(
        name,
        revisions.filter((each) => each !== removedRevision),
      );
      return removedRevision.schema;
    },
    names: () => schemasByName.keys(),
    restore: storeRevisions,
    clear: () => schemasByName.clear(),
  };
}

/** Compiles the schema's validator. Throws INVALID_ARGUMENT if the definition cannot be parsed. */
export const revisionOf = (schema: Schema): Revision => ({
  schema,
  validator: compileValidator(schema.type, schema.definition),
});

/** Throws INVALID_ARGUMENT if the definition is invalid or too large. */
export function validateDefinition(
  input: SchemaDefinition | null,
): Readonly<{ type: SchemaType; definition: string }> {
  const { type = '', definition = '' } = input ?? {};
  if (type !== 'AVRO' && type !== 'PROTOCOL_BUFFER') throw invalidArgument('Invalid schema type');
  const bytes = Buffer.byteLength(definition);
  if (bytes > MAX_DEFINITION_BYTES) {
    throw invalidArgument(
      `Invalid schema definition: The schema is too large. The size is ${bytes} bytes, but the maximum allowed is ${MAX_DEFINITION_BYTES}.`,
    );
  }
  compileValidator(type, definition);
  return { type, definition };
}

function compileValidator(type: SchemaType, definition: string): MessageValidator {
  try {
    return LANGUAGES[type].parse(definition);
  } catch (error) {
    const reason = (error as Error).message.replace(/\s+/g, ' ');
    throw invalidArgument(`Invalid schema definition: Could not parse schema. (${reason})`);
  }
}

/**
 * Throws INVALID_ARGUMENT if the new definition is incompatible with an existing revision. Pub/Sub checks a new
 * revision "as though it is both the reader and writer schema":
 * https://cloud.google.com/pubsub/docs/commit-schema-revision
 */
function assertCompatible(
  name: string,
  { type, definition }: Readonly<{ type: SchemaType; definition: string }>,
  existingRevisions: readonly Revision[],
): void {
  // Check the latest revision first, because the author most likely based the change on it.
  for (const { schema } of existingRevisions.toReversed()) {
    const reason =
      type === schema.type
        ? LANGUAGES[type].conflict(definition, schema.definition)
        : `A revision of type ${type} cannot follow one of type ${schema.type}.`;
    if (reason !== undefined) {
      throw invalidArgument(
        `Compatibility checking failed to commit a schema revision for ${name}. Revision is incompatible with previous revision: ${schema.revisionId}. ${reason}`,
      );
    }
  }
}

function splitReference(reference: string): readonly [name: string, revisionId: string | undefined] {
  const [name = '', ...revisionParts] = reference.split('@');
  return [name, revisionParts.length === 0 ? undefined : revisionParts.join('@')];
}

function latestRevision(revisions: readonly Revision[]): Revision {
  const lastRevision = revisions.at(-1);
  if (lastRevision === undefined) throw new Error('a schema has no revision');
  return lastRevision;
}

function findRevision(revisions: readonly Revision[], revisionId: string): Revision {
  const matchingRevision = revisions.find(({ schema }) => schema.revisionId === revisionId);
  if (matchingRevision === undefined) throw notFound(`Resource not found (resource=${revisionId}).`);
  return matchingRevision;
}

/** Returns a creation time later than the last revision's, even if the clock is stopped. */
function nextCreateTime(lastRevision: Revision | undefined, time: Timestamp): Timestamp {
  const previousTime = lastRevision?.schema.revisionCreateTime;
  if (previousTime === undefined || toSortableTime(previousTime) < toSortableTime(time)) return time;
  const nanos = previousTime.nanos + 1_000;
  return nanos < 1e9
    ? { seconds: previousTime.seconds, nanos }
    : { seconds: String(BigInt(previousTime.seconds) + 1n), nanos: nanos - 1e9 };
}

/** Returns a string that sorts in time order. */
export const toSortableTime = ({ seconds, nanos }: Timestamp): string =>
  `${seconds.padStart(12, '0')}.${String(nanos).padStart(9, '0')}`;

/** Generates an unused revision ID of eight hexadecimal digits, as the service does. */
function generateRevisionId(existingRevisions: readonly Revision[]): string {
  const id = randomBytes(4).toString('hex');
  return existingRevisions.some(({ schema }) => schema.revisionId === id)
    ? generateRevisionId(existingRevisions)
    : id;
}
