/** The permissions that Cloud Tasks' methods need: https://cloud.google.com/tasks/docs/reference-access-control */
import { status } from '@grpc/grpc-js';
import { StatusError } from '../edge/status.ts';
import { createPermissionCheck, requirePermission, type MethodRequirements } from '../iam/guard.ts';
import type { IamPorts } from '../iam/methods.ts';

const queuePermission = (verb: string, path = 'name') => [
  requirePermission(`cloudtasks.queues.${verb}`, path),
];
const taskPermission = (verb: string, path = 'name') => [requirePermission(`cloudtasks.tasks.${verb}`, path)];

/** Keyed by method name in camel case. Task permissions are checked on the task's queue. */
const REQUIRED_PERMISSIONS: MethodRequirements = {
  getQueue: queuePermission('get'),
  updateQueue: queuePermission('update', 'queue.name'),
  deleteQueue: queuePermission('delete'),
  purgeQueue: queuePermission('purge'),
  pauseQueue: queuePermission('pause'),
  resumeQueue: queuePermission('resume'),
  listTasks: taskPermission('list', 'parent'),
  getTask: taskPermission('get'),
  createTask: taskPermission('create', 'parent'),
  deleteTask: taskPermission('delete'),
  runTask: taskPermission('run'),
};

/** Returns the name of the queue whose IAM policy applies to a queue or task. A task has no policy of its own. */
const policyOwner = (name: string): string => name.replace(/\/tasks\/[^/]*$/, '');

/** Uses the real service's error message: https://github.com/googleapis/repo-automation-bots/issues/5598 */
const permissionDeniedError = (permission: string, resource: string): StatusError =>
  new StatusError(
    status.PERMISSION_DENIED,
    `The principal (user or service account) lacks IAM permission "${permission}" for the resource "${resource}" (or the resource may not exist).`,
  );

type Method = (request: never) => object;

/** Wraps each method so that it throws PERMISSION_DENIED if the caller lacks the permission. */
export function withPermissionChecks<M extends Readonly<Record<string, Method>>>(
  iam: IamPorts,
  methods: M,
): M {
  const checkPermission = createPermissionCheck({
    ...iam,
    needs: REQUIRED_PERMISSIONS,
    owner: policyOwner,
    refusal: permissionDeniedError,
  });
  const wrappedEntries = Object.entries(methods).map(([name, method]) => [
    name,
    (request: never) => {
      const permissionError = checkPermission(name, request);
      if (permissionError !== undefined) throw permissionError;
      return method(request);
    },
  ]);
  return Object.fromEntries(wrappedEntries) as M;
}
