/** The methods that all of Google's APIs share: get, list, create, update, delete and IAM policies. */
import { hash } from 'node:crypto';
import type { JsonObject } from '../module.ts';
import {
  alreadyExists,
  failure,
  invalid,
  lastPart,
  listOf,
  notFound,
  objectOf,
  patched,
  type Reply,
  withoutZeroValues,
} from './call.ts';
import type { Api, Cloud, Request } from './cloud.ts';

const LIST_FIELDS: Readonly<Record<string, string>> = { serviceAccounts: 'accounts', b: 'items' };

export function standardMethod(cloud: Cloud, api: Api, request: Request): Reply {
  const { action, key, path } = request;
  if (request.isCollection && action === 'GET') {
    return listReply(LIST_FIELDS[lastPart(path)] ?? lastPart(path), cloud.children(key));
  }
  if (request.isCollection && action === 'POST') {
    return create(cloud, api, request, `${path}/${requestedId(request) ?? cloud.nextId()}`, request.body);
  }
  const found = cloud.resources.get(key);
  if (found === undefined) return notFound();
  switch (action) {
    case 'GET':
      return [200, found];
    case 'PATCH':
      return save(cloud, api, request, path, { ...patched(found, request), name: found['name'] ?? path });
    case 'DELETE':
      return change(cloud, api, request, () => {
        cloud.remove(key);
        return {};
      });
    case 'getIamPolicy':
    case 'setIamPolicy':
      return iamPolicy(cloud, request);
    default:
      return failure(400, 'UNIMPLEMENTED', `The stand-in has no ${action} for ${key}.`);
  }
}

/** Builds a list response. Like Google's APIs, it omits the field if the list is empty. */
export const listReply = (field: string, items: readonly JsonObject[] | readonly string[]): Reply => [
  200,
  items.length === 0 ? {} : { [field]: items },
];

function requestedId({ query, body }: Request): string | undefined {
  const id = [...query].find(([field]) => /(Id|_id)$/.test(field))?.[1] ?? body['name'];
  return typeof id === 'string' && id !== '' ? lastPart(id) : undefined;
}

export function create(cloud: Cloud, api: Api, request: Request, name: string, fields: JsonObject): Reply {
  if (cloud.resources.has(`${request.api}/${name}`)) return alreadyExists();
  return save(cloud, api, request, name, { ...fields, name });
}

/** Stores a new or changed resource as Google would return it. */
export function save(cloud: Cloud, api: Api, request: Request, name: string, fields: JsonObject): Reply {
  return change(cloud, api, request, () => {
    const given = withoutZeroValues(fields);
    const resource = api.complete?.(cloud, given, request) ?? given;
    cloud.resources.set(`${request.api}/${name}`, resource);
    return resource;
  });
}

const change = (cloud: Cloud, api: Api, request: Request, work: () => JsonObject): Reply =>
  api.hasOperations ? cloud.startOperation(request, work) : [200, work()];

export const policyConflict = (): Reply => failure(409, 'ABORTED', 'There were concurrent policy changes.');

/** A write with an outdated etag fails (`Policy.etag` in the discovery document `cloudresourcemanager.v1.json`). */
export function iamPolicy(cloud: Cloud, { action, key, body }: Request): Reply {
  const read = (): JsonObject => cloud.resources.get(`${key}:policy`) ?? {};
  const membersOf = (bindings: readonly JsonObject[]) =>
    bindings.flatMap(({ members }) => (members ?? []) as readonly string[]);
  const etag = (): string => hash('sha256', JSON.stringify(read())).slice(0, 12);
  if (action === 'setIamPolicy') {
    const policy = objectOf(body['policy'] ?? body);
    if (policy['etag'] && policy['etag'] !== etag()) return policyConflict();
    const bindings = listOf(policy['bindings']).filter((binding) => membersOf([binding]).length > 0);
    const before = membersOf(listOf(read()['bindings']));
    const unknown = membersOf(bindings).find(
      (member) => !before.includes(member) && isMissing(cloud, member),
    );
    if (unknown !== undefined) return invalid(`Service account ${unknown.split(':')[1]} does not exist.`);
    cloud.resources.set(`${key}:policy`, { bindings });
  }
  const version = listOf(read()['bindings']).some((binding) => 'condition' in binding) ? 3 : 1;
  return [200, { version, etag: etag(), ...withoutZeroValues(read()) }];
}

/**
 * Returns whether a member is a nonexistent service account of a fake project. A new project lacks a service agent
 * until a client requests it: https://cloud.google.com/iam/docs/create-service-agents
 */
function isMissing(cloud: Cloud, member: string): boolean {
  const { options, resources, serviceAgents, strictProjects } = cloud;
  const [, agent, number] = /^serviceAccount:(service-(\d+)@gcp-sa-.+)$/.exec(member) ?? [];
  if (agent !== undefined) {
    const isNewProject = [...strictProjects].some(
      (id) => resources.get(`cloudresourcemanager/projects/${id}`)?.['projectNumber'] === number,
    );
    return isNewProject && !options.settled && !serviceAgents.has(agent);
  }
  const [, email, local, domain] = /^serviceAccount:((.+)@(.+)\.gserviceaccount\.com)$/.exec(member) ?? [];
  const project = domain === 'appspot' ? local : domain?.replace(/\.iam$/, '');
  return (
    resources.has(`cloudresourcemanager/projects/${project}`) &&
    !resources.has(`iam/projects/${project}/serviceAccounts/${email}`)
  );
}
