/** Firestore's REST API: databases, their backup schedules, the index and TTL settings of fields, whole documents by name, and ranges of a string field. */
import {
  alreadyExists,
  failedPrecondition,
  firstParts,
  invalid,
  listOf,
  notFound,
  objectOf,
  patched,
  stringOf,
} from './call.ts';
import { at } from '../facts/values.ts';
import type { JsonObject } from '../module.ts';
import type { Api, Cloud, Request } from './cloud.ts';
import { FIRESTORE_LOCATIONS } from './locations.ts';
import { listReply, save } from './standard-methods.ts';

/** The response is an array. Without a match, its only element has no document. */
function runQuery(cloud: Cloud, { key, body }: Request): readonly JsonObject[] {
  const query = objectOf(body['structuredQuery']);
  const matches = (document: JsonObject, { fieldFilter: filter }: JsonObject): boolean => {
    const path = stringOf(at(filter, 'field', 'fieldPath')).replaceAll('.', '.mapValue.fields.');
    const value = at(document, 'fields', ...path.split('.'), 'stringValue');
    const bound = stringOf(at(filter, 'value', 'stringValue'));
    return typeof value === 'string' && (at(filter, 'op') === 'LESS_THAN' ? value < bound : value >= bound);
  };
  const filters = listOf(objectOf(at(query, 'where', 'compositeFilter'))['filters']);
  const documents = cloud
    .children(`${key}/${stringOf(listOf(query['from'])[0]?.['collectionId'])}`)
    .filter((document) => filters.every((filter) => matches(document, filter)));
  const readTime = cloud.timestamp();
  return documents.length === 0 ? [{ readTime }] : documents.map((document) => ({ document, readTime }));
}

export const firestore: Api = {
  hasOperations: true,
  handle(cloud, request) {
    const { action, body, key, kind, path, query } = request;
    const database = cloud.resources.get(firstParts(key, 5));
    if (kind === 'projects/databases') {
      if (action === 'POST') {
        const location = stringOf(body['locationId']);
        if (!FIRESTORE_LOCATIONS.includes(location))
          return invalid(`The location "${location}" is not valid.`);
        // Adds the database ID to the request path, because the operation's name must contain it.
        const name = `${path}/${query.get('databaseId')}`;
        return cloud.resources.has(`firestore/${name}`)
          ? undefined
          : save(cloud, firestore, { ...request, path: name }, name, { ...body, name });
      }
      return action === 'DELETE' && database?.['deleteProtectionState'] === 'DELETE_PROTECTION_ENABLED'
        ? failedPrecondition('The database cannot be deleted because delete protection is enabled.')
        : undefined;
    }
    if (database === undefined) return notFound();
    if (kind === 'projects/databases/backupSchedules' && action === 'POST') {
      // A database can have one daily and one weekly schedule: https://cloud.google.com/firestore/docs/backups
      const recurrence = ['dailyRecurrence', 'weeklyRecurrence'].find((field) => field in body);
      if (recurrence === undefined || !('retention' in body)) return invalid('The schedule is incomplete.');
      if (cloud.children(key).some((schedule) => recurrence in schedule)) return alreadyExists();
      // The call returns the schedule, and not an operation.
      const schedule = { ...body, name: `${path}/${cloud.nextId()}` };
      cloud.resources.set(`firestore/${schedule.name}`, schedule);
      return [200, schedule];
    }
    if (action === 'runQuery') return [200, runQuery(cloud, request)];
    if (action === 'listCollectionIds') {
      const names = [...cloud.resources.keys()].filter((name) => name.startsWith(`${key}/`));
      return listReply('collectionIds', [...new Set(names.map((name) => name.split('/')[6] ?? ''))]);
    }
    if (path.includes('/documents/')) {
      // A patch also inserts, and a delete needs no existing document. Neither starts an operation.
      if (action === 'PATCH') cloud.resources.set(key, { ...body, name: path });
      if (action === 'DELETE') cloud.resources.delete(key);
      const document = action === 'DELETE' ? {} : cloud.resources.get(key);
      return document === undefined ? notFound() : [200, document];
    }
    if (!kind.endsWith('/fields') || request.isCollection) return undefined;
    // Firestore has settings for every field name, so a field that was never configured returns the defaults.
    const field = cloud.resources.get(key) ?? { name: path, indexConfig: { usesAncestorConfig: true } };
    if (action !== 'PATCH') return [200, field];
    return save(cloud, firestore, request, path, { ...patched(field, request), name: path });
  },
  complete(_, resource, { kind }) {
    if (kind === 'projects/databases') {
      return {
        concurrencyMode: 'PESSIMISTIC',
        databaseEdition: 'STANDARD',
        appEngineIntegrationMode: 'DISABLED',
        deleteProtectionState: 'DELETE_PROTECTION_DISABLED',
        pointInTimeRecoveryEnablement: 'POINT_IN_TIME_RECOVERY_DISABLED',
        ...resource,
      };
    }
    const config = objectOf(resource['indexConfig'] ?? { usesAncestorConfig: true });
    const indexes = listOf(config['indexes']).map((index) => ({ ...index, state: 'READY' }));
    return {
      ...resource,
      indexConfig: { ...config, ...(indexes.length > 0 && { indexes }) },
      ...('ttlConfig' in resource && { ttlConfig: { state: 'ACTIVE' } }),
    };
  },
};
