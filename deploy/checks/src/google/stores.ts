/** Memorystore and Cloud SQL, with the secrets and the private networking that their modules use. */
import type { JsonObject } from '../module.ts';
import {
  alreadyExists,
  firstParts,
  invalid,
  lastPart,
  notFound,
  objectOf,
  type Reply,
  stringOf,
} from './call.ts';
import type { Api, Cloud, Request } from './cloud.ts';
import { create, listReply } from './standard-methods.ts';

const CERTIFICATE = { cert: 'made-up-cert' };

export const redis: Api = {
  hasOperations: true,
  handle: (_, { path }) => (path.endsWith('/authString') ? [200, { authString: 'auth-string' }] : undefined),
  complete: (_, instance) => ({
    ...instance,
    state: 'READY',
    host: '10.0.0.3',
    port: 6378,
    serverCaCerts: [CERTIFICATE],
  }),
};

export const secretManager: Api = {
  handle(cloud, request) {
    const { action, body, key, path } = request;
    // `latest` is the most recently created version, whatever its state.
    const found = key.endsWith('/versions/latest')
      ? cloud.children(firstParts(key, 6)).at(-1)
      : cloud.resources.get(key);
    if (found === undefined) return undefined;
    if (action === 'GET') {
      const { payload: _, ...metadata } = found;
      return [200, metadata];
    }
    if (action === 'addVersion') {
      const name = `${path}/versions/${cloud.children(`${key}/versions`).length + 1}`;
      return create(cloud, secretManager, request, name, { ...body, state: 'ENABLED' });
    }
    if (action === 'access') return [200, found];
    const state = { enable: 'ENABLED', disable: 'DISABLED', destroy: 'DESTROYED' }[action];
    if (state === undefined) return undefined;
    cloud.resources.set(key, { ...found, state });
    return [200, { ...found, state }];
  },
};

/**
 * Compute Engine and Cloud SQL predate the standard methods. They use short resource names, and their operations have a
 * `status` field.
 */
function olderMethod(cloud: Cloud, request: Request, isCollection: boolean, outputs: JsonObject): Reply {
  const { action, body, key, path } = request;
  const done: Reply = [200, { name: 'finished', status: 'DONE' }];
  if (path.endsWith('/operations/finished')) return done;
  if (isCollection) {
    if (action === 'GET') return listReply('items', cloud.children(key));
    const created = `${key}/${stringOf(body['name'])}`;
    if (cloud.resources.has(created)) return alreadyExists();
    cloud.resources.set(created, { ...body, ...outputs, selfLink: `${request.origin}/${created}` });
    return done;
  }
  const found = cloud.resources.get(key);
  if (found === undefined) return notFound();
  if (action === 'GET') return [200, found];
  if (action === 'DELETE') cloud.remove(key);
  else cloud.resources.set(key, { ...found, ...body });
  return done;
}

export const compute: Api = {
  handle(cloud, request) {
    // Every project has the network `default`, with a subnetwork of that name in each region.
    if (request.action === 'GET' && /\/(sub)?networks\/default$/.test(request.path)) {
      const network = `${request.origin}/compute/projects/${request.project}/global/networks/default`;
      const fields = request.path.includes('/global/')
        ? { autoCreateSubnetworks: true }
        : { network, ipCidrRange: '10.132.0.0/20' };
      return [200, { name: 'default', selfLink: `${request.origin}/${request.key}`, ...fields }];
    }
    const key = request.key.replace(/\/setLabels$/, '');
    const outputs = { address: '10.0.0.0', labelFingerprint: 'ACAB' };
    return olderMethod(cloud, { ...request, key }, lastPart(key) === 'addresses', outputs);
  },
};

export const cloudSql: Api = {
  handle(cloud, request) {
    const { action, body, key, kind, path, project } = request;
    if (action === 'DELETE' && objectOf(cloud.resources.get(key)?.['settings'])['deletionProtectionEnabled'])
      return invalid('The instance is protected. Disable the deletion protection and try again.');
    const outputs =
      kind === 'projects/instances'
        ? {
            state: 'RUNNABLE',
            instanceType: 'CLOUD_SQL_INSTANCE',
            ipAddresses: [{ type: 'PRIVATE', ipAddress: '10.0.0.4' }],
            serverCaCert: CERTIFICATE,
            settings: { ...objectOf(body['settings']), settingsVersion: '1' },
          }
        : { project, instance: lastPart(firstParts(path, 4)) };
    return olderMethod(cloud, request, request.isCollection, outputs);
  },
};

export const serviceNetworking: Api = {
  hasOperations: true,
  complete: (_, connection) => ({
    ...connection,
    peering: 'servicenetworking-googleapis-com',
    service: 'services/servicenetworking.googleapis.com',
  }),
};
