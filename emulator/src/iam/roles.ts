/**
 * The permissions of Pub/Sub and Cloud Tasks, and the predefined and basic roles that grant them:
 * https://cloud.google.com/pubsub/docs/access-control#roles and
 * https://cloud.google.com/tasks/docs/reference-access-control. A custom role can be bound but grants nothing, because
 * its definition is not available here.
 */
const expandPermissions = (prefix: string, verbs: string): readonly string[] =>
  verbs.split(' ').map((verb) => `${prefix}.${verb}`);

/** The valid permissions for each resource collection. */
export const PERMISSIONS = {
  topics: expandPermissions(
    'pubsub.topics',
    'attachSubscription create delete detachSubscription get getIamPolicy list publish setIamPolicy update updateTag',
  ),
  subscriptions: expandPermissions(
    'pubsub.subscriptions',
    'consume create delete get getIamPolicy list setIamPolicy update',
  ),
  snapshots: expandPermissions(
    'pubsub.snapshots',
    'create delete get getIamPolicy list seek setIamPolicy update',
  ),
  schemas: expandPermissions(
    'pubsub.schemas',
    'attach commit create delete get getIamPolicy list listRevisions rollback setIamPolicy validate',
  ),
  queues: [
    ...expandPermissions(
      'cloudtasks.queues',
      'create delete get getIamPolicy list pause purge resume setIamPolicy update',
    ),
    ...expandPermissions('cloudtasks.tasks', 'create delete fullView get list run'),
  ],
} as const satisfies Readonly<Record<string, readonly string[]>>;

export type Collection = keyof typeof PERMISSIONS;

const ALL_PERMISSIONS: readonly string[] = Object.values(PERMISSIONS).flat();
const PUBSUB_PERMISSIONS = ALL_PERMISSIONS.filter((name) => name.startsWith('pubsub.'));
const QUEUE_PERMISSIONS = ALL_PERMISSIONS.filter((name) => name.startsWith('cloudtasks.queues.'));
const CLOUD_TASKS_PERMISSIONS = ALL_PERMISSIONS.filter((name) => name.startsWith('cloudtasks.'));
const withoutIamPolicyPermissions = (names: readonly string[]): readonly string[] =>
  names.filter((name) => !name.endsWith('IamPolicy'));
const readOnlyPermissions = (names: readonly string[]): readonly string[] =>
  names.filter((name) => /\.(?:get|list|listRevisions|validate|fullView)$/.test(name));

const PERMISSIONS_BY_ROLE: Readonly<Record<string, readonly string[]>> = {
  'roles/owner': ALL_PERMISSIONS,
  'roles/editor': withoutIamPolicyPermissions(ALL_PERMISSIONS),
  'roles/viewer': readOnlyPermissions(ALL_PERMISSIONS),
  'roles/pubsub.admin': PUBSUB_PERMISSIONS,
  'roles/pubsub.editor': withoutIamPolicyPermissions(PUBSUB_PERMISSIONS),
  'roles/pubsub.viewer': readOnlyPermissions(PUBSUB_PERMISSIONS),
  'roles/pubsub.publisher': ['pubsub.topics.publish'],
  'roles/pubsub.subscriber': [
    'pubsub.snapshots.seek',
    'pubsub.subscriptions.consume',
    'pubsub.topics.attachSubscription',
  ],
  'roles/cloudtasks.admin': CLOUD_TASKS_PERMISSIONS,
  'roles/cloudtasks.viewer': readOnlyPermissions(CLOUD_TASKS_PERMISSIONS),
  'roles/cloudtasks.queueAdmin': QUEUE_PERMISSIONS,
  'roles/cloudtasks.enqueuer': ['cloudtasks.tasks.create', 'cloudtasks.tasks.fullView'],
  'roles/cloudtasks.taskDeleter': ['cloudtasks.tasks.delete'],
  'roles/cloudtasks.taskRunner': ['cloudtasks.tasks.fullView', 'cloudtasks.tasks.run'],
};

/** Returns an empty list for an unknown role. */
export const permissionsOf = (role: string): readonly string[] => PERMISSIONS_BY_ROLE[role] ?? [];

const CUSTOM_ROLE_PATTERN = /^(?:projects|organizations)\/[^/\s]+\/roles\/[\w.]+$/;
const EMULATED_SERVICE_ROLE = /^roles\/(?:pubsub|cloudtasks)\./;

/** Whether the role can be used in a binding. For roles of other services, only the name format is checked. */
export function isRole(role: string): boolean {
  if (Object.hasOwn(PERMISSIONS_BY_ROLE, role) || CUSTOM_ROLE_PATTERN.test(role)) return true;
  return /^roles\/[a-zA-Z][\w.]*$/.test(role) && !EMULATED_SERVICE_ROLE.test(role);
}
