/**
 * Parses schemas and topic schema settings from a saved state (see ../saved/saved.ts for the format). For invalid data,
 * throws a one-line error that gives the location.
 */
import { checkAtLocation, assertUnique, invalidValueError } from '../../json/saved-json.ts';
import { assertName } from '../names.ts';
import type { SchemaSettings } from '../wire.ts';
import { MAX_REVISIONS, revisionOf, toSortableTime, type Revision, type Schema } from './schemas.ts';
import { assertSchemaExists, DELETED_REVISION, DELETED_SCHEMA } from './topic-schema.ts';

export type SavedSchema = Readonly<{ name: string; revisions: readonly Omit<Schema, 'name'>[] }>;
export type ParsedSchema = Readonly<{ name: string; revisions: readonly Revision[] }>;

export function parseSchema({ name, revisions }: SavedSchema, location: string): ParsedSchema {
  const revisionsLocation = `${location}.revisions`;
  checkAtLocation(`${location}.name`, () => assertName('schemas', name));
  if (revisions.length === 0 || revisions.length > MAX_REVISIONS) {
    throw invalidValueError(
      revisionsLocation,
      `${revisions.length} of them`,
      `1 to ${MAX_REVISIONS} revisions`,
    );
  }
  assertUnique(revisions, revisionsLocation, '.revisionId', ({ revisionId }) => revisionId);
  const parsedRevisions = revisions.map((revision, index) => {
    const previousTime = revisions[index - 1]?.revisionCreateTime;
    if (previousTime && toSortableTime(previousTime) >= toSortableTime(revision.revisionCreateTime)) {
      throw invalidValueError(
        `${revisionsLocation}[${index}].revisionCreateTime`,
        revision.revisionCreateTime,
        'a later one',
      );
    }
    return checkAtLocation(`${revisionsLocation}[${index}]`, () => revisionOf({ name, ...revision }));
  });
  return { name, revisions: parsedRevisions };
}

/** Throws unless the schema and revisions in the settings exist or are marked as deleted. */
export function assertSavedSchemaExists(
  settings: SchemaSettings | null,
  findRevisions: (name: string) => readonly Revision[] | undefined,
  location: string,
): void {
  if (settings === null || settings.schema === DELETED_SCHEMA) return;
  const clearIfDeleted = (id: string): string => (id === DELETED_REVISION ? '' : id);
  const [firstRevisionId, lastRevisionId] = [settings.firstRevisionId, settings.lastRevisionId].map(
    clearIfDeleted,
  );
  checkAtLocation(`${location}.schemaSettings`, () =>
    assertSchemaExists({ find: findRevisions }, {
      ...settings,
      firstRevisionId,
      lastRevisionId,
    } as SchemaSettings),
  );
}
