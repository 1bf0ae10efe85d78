/** The permissions that Cloud Tasks' methods need: https://cloud.google.com/tasks/docs/reference-access-control */
import { status } from '@grpc/grpc-js';
import { StatusError } from '../edge/status.ts';
import { checkCalls, need, type Needs } from '../iam/guard.ts';
import type { IamPorts } from '../iam/methods.ts';

const queues = (verb: string, path = 'name') => [need(`cloudtasks.queues.${verb}`, path)];
const tasks = (verb: string, path = 'name') => [need(`cloudtasks.tasks.${verb}`, path)];

/** Keyed by method name in camel case. Task permissions are checked on the task's queue. */
const NEEDS: Needs = {
  getQueue: queues('get'),
  updateQueue: queues('update', 'queue.name'),
  deleteQueue: queues('delete'),
  purgeQueue: queues('purge'),
  pauseQueue: queues('pause'),
  resumeQueue: queues('resume'),
  listTasks: tasks('list', 'parent'),
  getTask: tasks('get'),
  createTask: tasks('create', 'parent'),
  deleteTask: tasks('delete'),
  runTask: tasks('run'),
};

/** Returns the queue name, because a task has no policy of its own. */
const policyOwner = (name: string): string => name.replace(/\/tasks\/[^/]*$/, '');

/** Uses the real service's error message: https://github.com/googleapis/repo-automation-bots/issues/5598 */
const lacksPermission = (permission: string, resource: string): StatusError =>
  new StatusError(
    status.PERMISSION_DENIED,
    `The principal (user or service account) lacks IAM permission "${permission}" for the resource "${resource}" (or the resource may not exist).`,
  );

type Method = (request: never) => object;

/** Wraps each method so that it throws PERMISSION_DENIED if the caller lacks the permission. */
export function checkedMethods<M extends Readonly<Record<string, Method>>>(iam: IamPorts, methods: M): M {
  const check = checkCalls({ ...iam, needs: NEEDS, owner: policyOwner, refusal: lacksPermission });
  const checked = Object.entries(methods).map(([name, method]) => [
    name,
    (request: never) => {
      const refused = check(name, request);
      if (refused !== undefined) throw refused;
      return method(request);
    },
  ]);
  return Object.fromEntries(checked) as M;
}
