/** Fakes the IAM API: service accounts with their quotas, and custom roles with soft deletion. */
import { failedPrecondition, failure, invalid, objectOf, type Reply, stringOf } from './call.ts';
import type { Api, Cloud, Request } from './cloud.ts';
import { create, listReply } from './standard-methods.ts';

const MAX_ACCOUNTS = 100;

export const iam: Api = {
  handle(cloud, request) {
    if (request.action === 'queryTestablePermissions') {
      return [200, { permissions: [{ name: 'appengine.applications.get' }] }];
    }
    if (request.kind === 'projects/roles') return handleRole(cloud, request);
    if (request.isCollection && request.action === 'POST') return createAccount(cloud, request);
    if (request.action !== 'PATCH') return undefined;
    const found = cloud.resources.get(request.key);
    if (found === undefined) return undefined;
    const account = { ...found, ...objectOf(request.body['serviceAccount']) };
    cloud.resources.set(request.key, account);
    return [200, account];
  },
};

function createAccount(cloud: Cloud, request: Request): Reply {
  const { body, key, path, project } = request;
  const id = stringOf(body['accountId']);
  if (!/^[a-z][-a-z\d]{4,28}[a-z\d]$/.test(id)) return invalid(`The account ID "${id}" is not valid.`);
  const exhausted = (quota: string) =>
    failure(429, 'RESOURCE_EXHAUSTED', `A quota has been reached for project ${project}: ${quota}.`);
  if (cloud.children(key).length >= MAX_ACCOUNTS) return exhausted('Service accounts per project');
  const recent = cloud.accountsCreated.filter(
    (each) => each.project === project && each.at > cloud.now() - 60_000,
  );
  if (recent.length >= (cloud.options.accountsPerMinute ?? Infinity)) {
    return exhausted('Service accounts created per minute per project');
  }
  const email = `${id}@${project}.iam.gserviceaccount.com`;
  const reply = create(cloud, iam, request, `${path}/${email}`, {
    ...objectOf(body['serviceAccount']),
    email,
    projectId: project,
    uniqueId: String(10n ** 20n + BigInt(cloud.nextId())),
  });
  if (reply[0] === 200) {
    cloud.accountsCreated.push({ project, at: cloud.now() });
    cloud.unreadAccounts.add(email);
  }
  return reply;
}

function handleRole(cloud: Cloud, request: Request): Reply | undefined {
  const { action, body, key, path, query } = request;
  if (request.isCollection) {
    if (action === 'GET') {
      const showsDeleted = query.get('showDeleted')?.toLowerCase() === 'true';
      return listReply(
        'roles',
        cloud.children(key).filter((role) => showsDeleted || !role['deleted']),
      );
    }
    const id = stringOf(body['roleId']);
    if (cloud.resources.get(`${key}/${id}`)?.['deleted']) {
      return failedPrecondition(
        `You can't create a role with role_id (${id}) where there is an existing role with that role_id in a deleted state.`,
      );
    }
    return create(cloud, iam, request, `${path}/${id}`, { ...objectOf(body['role']), etag: 'ACAB' });
  }
  const found = cloud.resources.get(key);
  if (found === undefined || action === 'GET') return undefined;
  const { deleted, ...role } = found;
  if (Boolean(deleted) !== (action === 'undelete')) {
    return failedPrecondition(`The role ${path} is ${deleted ? 'deleted' : 'not deleted'}.`);
  }
  if (action === 'PATCH') return undefined;
  const changed = action === 'DELETE' ? { ...role, deleted: true } : role;
  cloud.resources.set(key, changed);
  return [200, changed];
}
