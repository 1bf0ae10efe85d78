/** Resource Manager, Cloud Billing and Service Usage: projects and their enabled APIs. */
import type { JsonObject } from '../module.ts';
import { alreadyExists, failure, lastPart, type Reply, stringOf } from './call.ts';
import type { Api, Cloud, Request } from './cloud.ts';
import { listReply } from './standard-methods.ts';

export const PROJECT = 'demo-project';
export const PROJECT_NUMBER = '123456789012';

const ENABLED_IN_NEW_PROJECTS = ['logging', 'monitoring', 'serviceusage', 'storage'];
/**
 * User credentials can call these APIs for any project, because the calls are charged to the OAuth client's project.
 */
const NEVER_DISABLED = new Set(['cloudbilling', 'cloudresourcemanager']);

const serviceKey = (project: string, service: string): string =>
  `serviceusage/projects/${project}/services/${service}`;

export const projectNumber = ({ resources }: Cloud, project: string): string =>
  stringOf(resources.get(`cloudresourcemanager/projects/${project}`)?.['projectNumber']);

export function addProject(cloud: Cloud, projectId: string, number: string, fields?: JsonObject): JsonObject {
  const project = { name: projectId, ...fields, projectId, projectNumber: number, lifecycleState: 'ACTIVE' };
  cloud.resources.set(`cloudresourcemanager/projects/${projectId}`, project);
  return project;
}

export function addNewProject(...args: Parameters<typeof addProject>): JsonObject {
  const [cloud, projectId] = args;
  const project = addProject(...args);
  cloud.strictProjects.add(projectId);
  for (const api of ENABLED_IN_NEW_PROJECTS) enableService(cloud, projectId, `${api}.googleapis.com`, 0);
  return project;
}

const describeService = (cloud: Cloud, project: string, name: string, state: string): JsonObject => ({
  name: `projects/${projectNumber(cloud, project)}/services/${name}`,
  config: { name },
  state,
});

export function enableService(cloud: Cloud, project: string, service: string, delayMs: number): void {
  const key = serviceKey(project, service);
  if (cloud.resources.has(key)) return;
  cloud.resources.set(key, describeService(cloud, project, service, 'ENABLED'));
  cloud.usableAt.set(key, cloud.now() + delayMs);
}

export function rejectDisabledApi(cloud: Cloud, { api, project }: Request): Reply | undefined {
  if (!cloud.strictProjects.has(project) || NEVER_DISABLED.has(api)) return undefined;
  const service = `${api}.googleapis.com`;
  const key = serviceKey(project, service);
  if (cloud.resources.has(key) && (cloud.usableAt.get(key) ?? 0) <= cloud.now()) return undefined;
  return failure(
    403,
    'PERMISSION_DENIED',
    `${service} API has not been used in project ${project} before or it is disabled. If you enabled this API recently, wait a few minutes for the action to propagate to our systems and retry.`,
    [
      {
        '@type': 'type.googleapis.com/google.rpc.ErrorInfo',
        reason: 'SERVICE_DISABLED',
        domain: 'googleapis.com',
        metadata: { service, consumer: `projects/${projectNumber(cloud, project)}` },
      },
    ],
  );
}

export const resourceManager: Api = {
  handle(cloud, request) {
    const { action, body, key, isCollection } = request;
    if (action === 'POST' && isCollection) {
      const id = stringOf(body['projectId']);
      if (cloud.resources.has(`${key}/${id}`)) return alreadyExists();
      const number = String(Number(PROJECT_NUMBER) + cloud.nextId());
      return cloud.startOperation(request, () => addNewProject(cloud, id, number, body));
    }
    if (action === 'DELETE') {
      // Google keeps a deleted project for 30 days.
      cloud.resources.set(key, { ...cloud.resources.get(key), lifecycleState: 'DELETE_REQUESTED' });
      return [200, {}];
    }
    if (action === 'getAncestry') {
      const parent = cloud.resources.get(key)?.['parent'];
      const ancestors = [{ type: 'project', id: request.project }, ...(parent ? [parent] : [])];
      return [200, { ancestor: ancestors.map((resourceId) => ({ resourceId })) }];
    }
    if (action !== 'testIamPermissions') return undefined;
    // Reports every requested permission as granted except datastore.indexes.update, because Google's roles grant
    // datastore.schemas.update instead.
    const held = (body['permissions'] as string[]).filter((name) => name !== 'datastore.indexes.update');
    return listReply('permissions', held);
  },
};

export const billing: Api = {
  handle({ resources }, { action, body, key, kind, path, project }) {
    if (kind !== 'projects/billingInfo') return undefined;
    if (action === 'PUT')
      resources.set(key, { ...body, billingEnabled: Boolean(body['billingAccountName']) });
    return [200, { name: path, projectId: project, ...resources.get(key) }];
  },
};

export const serviceUsage: Api = {
  handle(cloud, request) {
    const { action, body, key, path, project } = request;
    const enable = (services: readonly string[]): Reply =>
      cloud.startOperation(request, () => {
        for (const service of services)
          enableService(cloud, project, service, cloud.options.enableDelayMs ?? 0);
        return {};
      });
    switch (action) {
      case 'enable':
        return enable([lastPart(path)]);
      case 'batchEnable':
        return enable(body['serviceIds'] as string[]);
      case 'disable':
        return cloud.startOperation(request, () => {
          cloud.remove(key);
          return {};
        });
      case 'generateServiceIdentity':
        return cloud.startOperation(request, () => {
          const email = `service-${projectNumber(cloud, project)}@gcp-sa-${lastPart(path).split('.')[0]}.iam.gserviceaccount.com`;
          cloud.serviceAgents.add(email);
          return { email };
        });
      default:
        if (request.isCollection) return undefined;
        return [200, cloud.resources.get(key) ?? describeService(cloud, project, lastPart(path), 'DISABLED')];
    }
  },
};
