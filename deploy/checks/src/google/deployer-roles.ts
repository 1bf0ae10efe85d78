/**
 * Enforces a deployer's roles in Pub/Sub, Firestore, Monitoring and Logging, and for the list of Cloud Functions' regions.
 * All other calls are allowed.
 * The roles are from https://cloud.google.com/iam/docs/roles-permissions, and list only what a deployment can reach.
 */
import { permissionsOf } from '../../../../emulator/src/iam/roles.ts';
import { type Call, failure, listOf, type Reply } from './call.ts';
import { listReply } from './standard-methods.ts';

const manage = (...types: readonly string[]): readonly string[] =>
  types.flatMap((type) => ['create', 'delete', 'get', 'list', 'update'].map((verb) => `${type}.${verb}`));

const ROLES: Readonly<Record<string, readonly string[]>> = {
  'pubsub.admin': permissionsOf('roles/pubsub.admin'),
  'cloudfunctions.admin': ['cloudfunctions.locations.list'],
  'datastore.owner': [
    ...manage('datastore.backupSchedules', 'datastore.databases', 'datastore.entities', 'datastore.schemas'),
    'datastore.databases.getMetadata',
    'datastore.locations.list',
    'datastore.operations.get',
  ],
  'monitoring.editor': [
    ...manage('monitoring.alertPolicies', 'monitoring.dashboards', 'monitoring.notificationChannels'),
    'monitoring.timeSeries.list',
  ],
  'logging.configWriter': manage('logging.logMetrics', 'logging.notificationRules'),
};

/** The first part of each enforced API's permissions. */
const SERVICES: Readonly<Record<string, string>> = {
  pubsub: 'pubsub',
  firestore: 'datastore',
  monitoring: 'monitoring',
  logging: 'logging',
};
/** The collections that have another name in permissions. */
const TYPES: Readonly<Record<string, string>> = {
  documents: 'entities',
  fields: 'schemas',
  metrics: 'logMetrics',
};
const VERBS: Readonly<Record<string, string>> = {
  POST: 'create',
  PUT: 'create',
  PATCH: 'update',
  DELETE: 'delete',
};

/** The methods that do not need just `SERVICE.COLLECTION.VERB`. */
const EXCEPTIONS: Readonly<Record<string, readonly string[]>> = {
  'pubsub.subscriptions.create': ['pubsub.subscriptions.create', 'pubsub.topics.attachSubscription'],
  'pubsub.subscriptions.modifyPushConfig': ['pubsub.subscriptions.update'],
  'pubsub.subscriptions.seek': ['pubsub.subscriptions.consume', 'pubsub.snapshots.seek'],
  'pubsub.snapshots.create': ['pubsub.snapshots.create', 'pubsub.subscriptions.consume'],
  'datastore.entities.runQuery': ['datastore.entities.get', 'datastore.entities.list'],
  'datastore.entities.listCollectionIds': ['datastore.entities.list'],
  'datastore.databases.get': ['datastore.databases.getMetadata'],
};

/** An unknown method needs a permission that no role has, so a new call is denied until it is listed here. */
export function requiredPermissions({ api, method, path, body }: Call): readonly string[] {
  if (api === 'cloudfunctions' && path.endsWith('/locations')) return ['cloudfunctions.locations.list'];
  const service = SERVICES[api];
  const [name = '', customVerb] = path.split(':');
  if (service === undefined || customVerb === 'testIamPermissions') return [];
  if (/\/topics\/[^/]+\/subscriptions$/.test(name)) return ['pubsub.topics.get'];
  const parts = name.replace(/\/documents\/.+/, '/documents/ID').split('/');
  const isCollection = parts.length % 2 === 1;
  const collection = parts.at(isCollection ? -1 : -2) ?? '';
  const verb = customVerb ?? VERBS[method] ?? (isCollection ? 'list' : 'get');
  const permission = `${service}.${TYPES[collection] ?? collection}.${verb}`;
  // Logging keeps a notification rule for each alert on log entries.
  if (listOf(body['conditions']).some((condition) => 'conditionMatchedLog' in condition))
    return [permission, `logging.notificationRules.${verb}`];
  // Logging updates a metric with PUT.
  if (api === 'logging' && method === 'PUT') return ['logging.logMetrics.update'];
  return EXCEPTIONS[permission] ?? [permission];
}

/** Returns an `intercept` for `googleApis`. `roles` are names without `roles/`. */
export function enforceRoles(roles: readonly string[]): (call: Call) => Reply | undefined {
  const held = new Set(roles.flatMap((role) => ROLES[role] ?? []));
  const isHeld = (permission: string): boolean =>
    held.has(permission) || !Object.values(SERVICES).includes(permission.split('.')[0] ?? '');
  return (call) => {
    if (call.api === 'cloudresourcemanager' && call.path.endsWith(':testIamPermissions'))
      return listReply('permissions', (call.body['permissions'] as string[]).filter(isHeld));
    const lacking = requiredPermissions(call).find((permission) => !held.has(permission));
    return lacking === undefined
      ? undefined
      : failure(403, 'PERMISSION_DENIED', `Permission '${lacking}' denied.`);
  };
}
