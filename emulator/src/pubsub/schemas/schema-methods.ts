/** The methods of google.pubsub.v1.SchemaService. */
import type { UntypedServiceImplementation } from '@grpc/grpc-js';
import { invalidArgument } from '../../edge/status.ts';
import { unary, type Log } from '../../edge/unary.ts';
import { projectPrefix } from '../names.ts';
import { paginate } from '../paging.ts';
import type { Registry } from '../registry-operations.ts';
import type { Paging } from '../wire.ts';
import {
  validateDefinition,
  revisionOf,
  toSortableTime,
  type SchemaDefinition,
  type Schema,
} from './schemas.ts';
import { assertMatchesRevision } from './topic-schema.ts';

type NameRequest = Readonly<{ name: string }>;
type ParentRequest = Readonly<{ parent: string }>;
type ViewRequest = Readonly<{ view: string }>;
type SchemaRequest = Readonly<{ schema: SchemaDefinition | null }>;
type ValidateMessageRequest = ParentRequest &
  SchemaRequest &
  Readonly<{ name?: string; schemaSpec?: string; message: Buffer; encoding: string }>;

export function schemaMethods(registry: Registry, log: Log): UntypedServiceImplementation {
  const { schemas } = registry;
  return {
    CreateSchema: unary(
      log,
      ({ parent, schemaId, schema }: ParentRequest & SchemaRequest & { schemaId: string }) =>
        schemas.create(`${parent}/schemas/${schemaId}`, schema),
    ),
    GetSchema: unary(log, ({ name, view }: NameRequest & ViewRequest) =>
      applyView(schemas.get(name).schema, view === 'BASIC' ? 'BASIC' : 'FULL'),
    ),
    ListSchemas: unary(log, ({ parent, view, ...paging }: ParentRequest & ViewRequest & Paging) => {
      const prefix = projectPrefix(parent, 'schemas');
      const projectSchemas = [...schemas.names()].filter((name) => name.startsWith(prefix));
      const { names, nextPageToken } = paginate(projectSchemas, paging);
      return { schemas: names.map((name) => applyView(schemas.get(name).schema, view)), nextPageToken };
    }),
    ListSchemaRevisions: unary(log, ({ name, view, ...paging }: NameRequest & ViewRequest & Paging) => {
      const revisions = new Map(
        schemas
          .revisions(name)
          .map(({ schema }) => [`${name}@${toSortableTime(schema.revisionCreateTime)}`, schema]),
      );
      const { names, nextPageToken } = paginate(revisions.keys(), paging);
      return { schemas: names.map((key) => applyView(revisions.get(key), view)), nextPageToken };
    }),
    CommitSchema: unary(log, ({ name, schema }: NameRequest & SchemaRequest) => schemas.commit(name, schema)),
    RollbackSchema: unary(log, ({ name, revisionId }: NameRequest & { revisionId: string }) =>
      schemas.rollback(name, revisionId),
    ),
    DeleteSchemaRevision: unary(log, ({ name }: NameRequest) => registry.deleteSchemaRevision(name)),
    DeleteSchema: unary(log, ({ name }: NameRequest) => {
      registry.deleteSchema(name);
      return {};
    }),
    ValidateSchema: unary(log, ({ parent, schema }: ParentRequest & SchemaRequest) => {
      projectPrefix(parent, 'schemas');
      validateDefinition(schema);
      return {};
    }),
    ValidateMessage: unary(log, ({ parent, name, schema, message, encoding }: ValidateMessageRequest) => {
      projectPrefix(parent, 'schemas');
      assertMatchesRevision(name ? schemas.get(name) : inlineRevision(schema), encoding, message);
      return {};
    }),
  };
}

function inlineRevision(schema: SchemaDefinition | null) {
  if (!schema) throw invalidArgument('The ValidateMessageRequest names no schema.');
  const emptyRevision = { name: '', revisionId: '', revisionCreateTime: { seconds: '0', nanos: 0 } };
  return revisionOf({ ...emptyRevision, ...validateDefinition(schema) });
}

/** Includes the schema's definition only in the FULL view. */
const applyView = (schema: Schema | undefined, view: string): object | undefined =>
  schema && (view === 'FULL' ? schema : { ...schema, definition: '' });
