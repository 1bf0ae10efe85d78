/** The permissions that Pub/Sub's methods need: https://cloud.google.com/pubsub/docs/access-control#required_permissions */
import { status } from '@grpc/grpc-js';
import { StatusError } from '../../edge/status.ts';
import {
  createPermissionCheck,
  requirePermission,
  type PermissionCheck,
  type MethodRequirements,
} from '../../iam/guard.ts';
import type { IamPorts } from '../../iam/methods.ts';
import type { Registry } from '../registry-operations.ts';

const SUBSCRIPTION_FIELD = 'subscription';
const CONSUME_REQUIREMENTS = [requirePermission('pubsub.subscriptions.consume', SUBSCRIPTION_FIELD)];
const DETACH_PERMISSION = 'pubsub.topics.detachSubscription';
const ATTACH_SCHEMA_PERMISSION = 'pubsub.schemas.attach';

const REQUIRED_PERMISSIONS: MethodRequirements = {
  CreateTopic: [requirePermission(ATTACH_SCHEMA_PERMISSION, 'schemaSettings.schema')],
  UpdateTopic: [
    requirePermission('pubsub.topics.update', 'topic.name'),
    requirePermission(ATTACH_SCHEMA_PERMISSION, 'topic.schemaSettings.schema'),
  ],
  Publish: [requirePermission('pubsub.topics.publish', 'topic')],
  GetTopic: [requirePermission('pubsub.topics.get', 'topic')],
  ListTopicSubscriptions: [requirePermission('pubsub.topics.get', 'topic')],
  ListTopicSnapshots: [requirePermission('pubsub.topics.get', 'topic')],
  DeleteTopic: [requirePermission('pubsub.topics.delete', 'topic')],
  CreateSubscription: [requirePermission('pubsub.topics.attachSubscription', 'topic')],
  GetSubscription: [requirePermission('pubsub.subscriptions.get', SUBSCRIPTION_FIELD)],
  UpdateSubscription: [requirePermission('pubsub.subscriptions.update', 'subscription.name')],
  DeleteSubscription: [requirePermission('pubsub.subscriptions.delete', SUBSCRIPTION_FIELD)],
  // This permission is checked on the topic, not the subscription:
  // https://cloud.google.com/pubsub/docs/detach-subscriptions
  DetachSubscription: [requirePermission(DETACH_PERMISSION, SUBSCRIPTION_FIELD)],
  ModifyPushConfig: [requirePermission('pubsub.subscriptions.update', SUBSCRIPTION_FIELD)],
  ModifyAckDeadline: CONSUME_REQUIREMENTS,
  Acknowledge: CONSUME_REQUIREMENTS,
  Pull: CONSUME_REQUIREMENTS,
  StreamingPull: CONSUME_REQUIREMENTS,
  CreateSnapshot: CONSUME_REQUIREMENTS,
  Seek: [...CONSUME_REQUIREMENTS, requirePermission('pubsub.snapshots.seek', 'snapshot')],
  GetSnapshot: [requirePermission('pubsub.snapshots.get', 'snapshot')],
  UpdateSnapshot: [requirePermission('pubsub.snapshots.update', 'snapshot.name')],
  DeleteSnapshot: [requirePermission('pubsub.snapshots.delete', 'snapshot')],
  GetSchema: [requirePermission('pubsub.schemas.get', 'name')],
  ListSchemaRevisions: [requirePermission('pubsub.schemas.listRevisions', 'name')],
  CommitSchema: [requirePermission('pubsub.schemas.commit', 'name')],
  RollbackSchema: [requirePermission('pubsub.schemas.rollback', 'name')],
  DeleteSchemaRevision: [requirePermission('pubsub.schemas.delete', 'name')],
  DeleteSchema: [requirePermission('pubsub.schemas.delete', 'name')],
  ValidateMessage: [requirePermission('pubsub.schemas.get', 'name')],
};

/**
 * Returns the resource whose policy applies. For a schema revision that is the schema, and for a detach it is the
 * subscription's topic.
 */
function policyResourceOf(registry: Pick<Registry, 'find'>, name: string, permission: string): string {
  if (permission === DETACH_PERMISSION) return registry.find(name)?.config().topic ?? '';
  return name.split('@')[0] ?? '';
}

/** Uses the service's wording: https://github.com/googleapis/nodejs-pubsub/issues/1180 */
const notAuthorizedError = (): StatusError =>
  new StatusError(status.PERMISSION_DENIED, 'User not authorized to perform this action.');

export const pubsubPermissionCheck = (registry: Pick<Registry, 'find'>, iam: IamPorts): PermissionCheck =>
  createPermissionCheck({
    ...iam,
    needs: REQUIRED_PERMISSIONS,
    owner: (name, permission) => policyResourceOf(registry, name, permission),
    refusal: notAuthorizedError,
  });
