/**
 * A fake App Engine API. Each project has one app, which cannot be deleted. An app has services, versions and traffic
 * splits.
 */
import type { JsonObject } from '../module.ts';
import {
  alreadyExists,
  failedPrecondition,
  firstParts,
  invalid,
  lastPart,
  notFound,
  objectOf,
  type Reply,
  stringOf,
} from './call.ts';
import type { Api, Cloud, Request } from './cloud.ts';
import { APP_ENGINE_LOCATIONS } from './locations.ts';
import { projectNumber } from './projects.ts';
import { listReply, save } from './standard-methods.ts';

const MAX_VERSIONS = 210;
/** The version fields that are returned only with `view=FULL`. */
const FULL_VIEW_FIELDS = new Set(['envVariables', 'deployment', 'entrypoint', 'handlers', 'inboundServices']);

/** Creates an App Engine app, together with its staging bucket and its default service account. */
export function addApp(cloud: Cloud, id: string, fields: JsonObject): JsonObject {
  const codeBucket = `staging.${id}.appspot.com`;
  const serviceAccount = `${id}@appspot.gserviceaccount.com`;
  const account = `projects/${id}/serviceAccounts/${serviceAccount}`;
  const app = {
    authDomain: 'gmail.com',
    databaseType: 'CLOUD_DATASTORE_COMPATIBILITY',
    featureSettings: { splitHealthChecks: true },
    ...fields,
    id,
    name: `apps/${id}`,
    defaultHostname: 'app.example',
    servingStatus: 'SERVING',
    codeBucket,
    serviceAccount,
  };
  cloud.resources
    .set(`appengine/apps/${id}`, app)
    .set(`iam/${account}`, { name: account, email: serviceAccount })
    .set(`storage/b/${codeBucket}`, { name: codeBucket, projectNumber: projectNumber(cloud, id) });
  return app;
}

export const appEngine: Api = {
  hasOperations: true,
  handle(cloud, request) {
    const { action, kind, project } = request;
    if (kind === 'apps' && action === 'POST') return createApp(cloud, request);
    if (!cloud.resources.has(`appengine/apps/${project}`)) return notFound();
    if (kind === 'apps/services/versions') return handleVersion(cloud, request);
    if (kind === 'apps/services') return checkServiceChange(cloud, request);
    return action === 'DELETE' ? invalid('An app cannot be deleted.') : undefined;
  },
  complete(cloud, resource, { action, kind, path }) {
    if (kind !== 'apps/services/versions' || action !== 'POST') return resource;
    const name = firstParts(path, 4);
    const service = cloud.resources.get(`appengine/${name}`);
    // Only the first version of a service gets its traffic automatically.
    const split = { allocations: { [stringOf(resource['id'])]: 1 } };
    cloud.resources.set(`appengine/${name}`, { name, id: lastPart(name), split, ...service });
    return {
      instanceClass: 'F1',
      env: 'standard',
      handlers: [{ urlRegex: '.*', script: { scriptPath: 'auto' }, securityLevel: 'SECURE_OPTIONAL' }],
      ...resource,
      servingStatus: 'SERVING',
      createTime: cloud.timestamp(),
    };
  },
};

function createApp(cloud: Cloud, request: Request): Reply {
  const { body, project } = request;
  const location = stringOf(body['locationId']);
  if (cloud.resources.has(`appengine/apps/${project}`)) return alreadyExists();
  if (!APP_ENGINE_LOCATIONS.includes(location)) return invalid(`The location "${location}" is not valid.`);
  return cloud.startOperation({ ...request, path: `apps/${project}` }, () => {
    const name = `projects/${project}/databases/(default)`;
    if (!cloud.resources.has(`firestore/${name}`)) {
      const locationId = { 'europe-west': 'eur3', 'us-central': 'nam5' }[location] ?? location;
      cloud.resources.set(`firestore/${name}`, { name, locationId, type: 'DATASTORE_MODE' });
    }
    return addApp(cloud, project, body);
  });
}

const allocationsOf = (service: JsonObject | undefined): JsonObject =>
  objectOf(objectOf(service?.['split'])['allocations']);

function checkServiceChange({ resources }: Cloud, { action, body, key }: Request): Reply | undefined {
  if (!resources.has(key)) return undefined;
  if (action === 'DELETE' && lastPart(key) === 'default') {
    return invalid('The default service (module) cannot be deleted.');
  }
  const missing = Object.keys(allocationsOf(body)).find((id) => !resources.has(`${key}/versions/${id}`));
  return missing === undefined ? undefined : invalid(`The version "${missing}" does not exist.`);
}

function handleVersion(cloud: Cloud, request: Request): Reply | undefined {
  const { action, body, key, path, project, query } = request;
  const services = `appengine/apps/${project}/services`;
  const service = cloud.resources.get(firstParts(key, 5));
  if (action === 'POST') {
    if (!key.startsWith(`${services}/default/`) && !cloud.resources.has(`${services}/default`)) {
      return invalid(
        "The first service (module) you upload to a new application must be the 'default' service (module).",
      );
    }
    if (cloud.children(`${services}/-/versions`).length >= MAX_VERSIONS) {
      return invalid(`Your app may not have more than ${MAX_VERSIONS} versions.`);
    }
    // A version with the same ID is overwritten.
    const name = `${path}/${stringOf(body['id'])}`;
    return save(cloud, appEngine, request, name, { ...body, name });
  }
  if (service === undefined) return notFound();
  if (action === 'DELETE' && lastPart(path) in allocationsOf(service)) {
    return failedPrecondition('Cannot delete a version with a non-zero traffic allocation.');
  }
  if (action !== 'GET' || query.get('view') === 'FULL') return undefined;
  const basicView = (version: JsonObject): JsonObject =>
    Object.fromEntries(Object.entries(version).filter(([field]) => !FULL_VIEW_FIELDS.has(field)));
  if (request.isCollection) return listReply('versions', cloud.children(key).map(basicView));
  const version = cloud.resources.get(key);
  return version === undefined ? notFound() : [200, basicView(version)];
}
