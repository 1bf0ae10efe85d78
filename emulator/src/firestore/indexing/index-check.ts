/**
 * Handles queries whose index is not defined. This server needs no indexes, but the real service does. To reveal the
 * problem before production, the server logs each missing index once or rejects the query like the real service.
 */
import { status } from '@grpc/grpc-js';
import { StatusError } from '../../edge/status.ts';
import { shellWord } from '../../../../shared/src/input/index.ts';
import type { FieldPath } from '../values/field-path.ts';
import type { WireFilter } from '../query/filters.ts';
import type { IndexDefinitions, VectorIndex } from './index-definitions.ts';
import { type IndexPlan, indexPlans } from './index-plans.ts';
import type { Query } from '../query/query.ts';

export type IndexOptions = Readonly<{
  /**
   * How to handle a query whose index is not defined. `warn` runs it and logs the index once, `enforce` returns
   * FAILED_PRECONDITION like the real service, and `off` runs it silently. Default: `warn`.
   */
  mode?: 'warn' | 'enforce' | 'off';
  /**
   * The parsed content of firestore.indexes.json, with `indexes` and `fieldOverrides`. In every mode, a document's
   * index entry limits apply to these indexes and the automatic ones. Default: no definitions.
   */
  definitions?: unknown;
}>;

/**
 * Checks that the query's indexes are defined, and throws FAILED_PRECONDITION if it rejects the query.
 * `aggregatedFields` lists the summed or averaged fields. Returns a function that lists the index plans that the real
 * service would use.
 */
export type IndexCheck = (
  query: Query,
  where: WireFilter | null,
  aggregatedFields?: readonly FieldPath[],
) => () => readonly IndexPlan[];

/** Returns the index check for a database name. */
export type IndexChecks = (database: string) => IndexCheck;

/** Limits the number of logged indexes, because queries with dynamic field names could need any number. */
const MAX_LOGGED_INDEXES = 1_000;

/** Throws a one-line error for an unknown mode. */
export function indexChecks(
  mode: IndexOptions['mode'] = 'warn',
  definitions: IndexDefinitions,
  log: (line: string) => void,
): IndexChecks {
  if (!['warn', 'enforce', 'off'].includes(mode)) {
    throw new Error(`indexes.mode is ${JSON.stringify(mode)}. Expected: warn, enforce, off.`);
  }
  const loggedDefinitions = new Set<string>();
  const warnOnce = (definition: string): void => {
    if (loggedDefinitions.has(definition) || loggedDefinitions.size >= MAX_LOGGED_INDEXES) return;
    loggedDefinitions.add(definition);
    log(
      `firestore: a query needs an index that is not defined; add to firestore.indexes.json: ${definition}`,
    );
  };
  return (database) =>
    (query, where, aggregatedFields = []) => {
      if (mode === 'off') return () => indexPlans(definitions, query, where, aggregatedFields);
      const plans = indexPlans(definitions, query, where, aggregatedFields);
      for (const { missing, vector } of plans) {
        if (missing === undefined) continue;
        const definition = JSON.stringify(missing);
        if (mode === 'enforce') {
          throw vector === undefined
            ? missingIndexError(database, definition)
            : missingVectorIndexError(database, query, vector);
        }
        warnOnce(definition);
      }
      return () => plans;
    };
}

/** Like the real service's error, this includes the gcloud command that creates the index. */
function missingVectorIndexError(
  name: string,
  { scope }: Query,
  { fields, path, dimension }: VectorIndex,
): StatusError {
  const [, project, , database] = name.split('/');
  const fieldConfigs = [
    ...fields.map((field) =>
      field.kind === 'CONTAINS'
        ? `array-config=contains,field-path=${shellWord(field.path)}`
        : `order=${field.kind},field-path=${shellWord(field.path)}`,
    ),
    `vector-config='{"dimension":"${dimension}","flat": "{}"}',field-path=${shellWord(path)}`,
  ];
  const queryScope = scope.allDescendants ? 'collection-group' : 'collection';
  const command = [
    `gcloud firestore indexes composite create --project=${project} --database=${database}`,
    `--collection-group=${shellWord(scope.collectionId)} --query-scope=${queryScope}`,
    ...fieldConfigs.map((config) => `--field-config=${config}`),
  ].join(' ');
  return new StatusError(
    status.FAILED_PRECONDITION,
    `Missing vector index configuration. Please create the required index with the following gcloud command: ${command}`,
  );
}

/**
 * The real service links to the console with the index filled in. This error links to the index page and includes the
 * definition as text.
 */
function missingIndexError(name: string, definition: string): StatusError {
  const [, project, , database] = name.split('/');
  const databasePath = database === '(default)' ? '' : `/databases/${database}`;
  return new StatusError(
    status.FAILED_PRECONDITION,
    `The query requires an index. You can create it here: https://console.firebase.google.com/project/${project}/firestore${databasePath}/indexes or add to firestore.indexes.json: ${definition}`,
  );
}
