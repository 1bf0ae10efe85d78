/**
 * A stateful stand-in for the Google APIs that `deploy/gcloud.sh` uses. It implements the standard REST methods
 * (get, list, create, update, delete, IAM policies) once for all APIs, plus the few special cases that gcloud needs.
 * It does not validate resources.
 */
import type { Json, JsonObject } from '../module.ts';

export const PROJECT = 'demo-project';
export const APP_ACCOUNT = `${PROJECT}@appspot.gserviceaccount.com`;
export const STAGING_BUCKET = `staging.${PROJECT}.appspot.com`;

export type Call = Readonly<{
  api: string;
  method: string;
  /** Decoded, and without the API version. */
  path: string;
  query: URLSearchParams;
  body: JsonObject;
  /** The URL that the stand-in was reached at. */
  origin: string;
}>;
export type Reply = readonly [status: number, body: JsonObject];
/** Resources by `API/PATH`. An IAM policy is stored at `API/PATH:policy`. */
export type Resources = Map<string, JsonObject>;

export const failure = (code: number, status: string, message: string): Reply => [
  code,
  { error: { code, status, message } },
];

/** A project that has only an App Engine app with its default service, as `docs/deploy.md` requires. */
export const newProject = (): Resources =>
  new Map<string, JsonObject>([
    [`cloudresourcemanager/projects/${PROJECT}`, { projectId: PROJECT, projectNumber: '123' }],
    [
      `serviceusage/projects/${PROJECT}/services/appengine.googleapis.com`,
      enabled('appengine.googleapis.com'),
    ],
    [
      `appengine/apps/${PROJECT}`,
      {
        id: PROJECT,
        name: `apps/${PROJECT}`,
        defaultHostname: 'app.example',
        locationId: 'europe-west',
        servingStatus: 'SERVING',
        codeBucket: STAGING_BUCKET,
      },
    ],
    [`appengine/apps/${PROJECT}/services/default`, { id: 'default' }],
    [`cloudfunctions/projects/${PROJECT}/locations/europe-west1`, { locationId: 'europe-west1' }],
    [`iam/projects/${PROJECT}/serviceAccounts/${APP_ACCOUNT}`, { email: APP_ACCOUNT }],
    [`storage/b/${STAGING_BUCKET}`, { name: STAGING_BUCKET }],
  ]);

const enabled = (name: string): JsonObject => ({ name, config: { name }, state: 'ENABLED' });

/** These APIs return a long-running operation for a change. Here it has always finished. */
const WITH_OPERATIONS = new Set(['appengine', 'cloudfunctions', 'eventarc', 'firestore', 'serviceusage']);
const LIST_FIELDS: Readonly<Record<string, string>> = { serviceAccounts: 'accounts', o: 'items' };
const COLLECTION =
  /\/(alertPolicies|dashboards|databases|functions|jobs|locations|o|queues|roles|serviceAccounts|services|subscriptions|topics|triggers|versions)$/;

export function handle(resources: Resources, call: Call): Reply {
  const { api, method } = call;
  const [path = '', verb] = call.path
    .replace('projects/-/', `projects/${PROJECT}/`)
    .replace(/\/iam$/, ':iam')
    .split(':');
  const key = `${api}/${path}`;
  const finish = (response: JsonObject): Reply => {
    if (!WITH_OPERATIONS.has(api)) return [200, response];
    const name = `${/^apps\/[^/]+\/|^projects\/[^/]+\/(locations|databases)\/[^/]+\//.exec(path)?.[0] ?? ''}operations/1`;
    const operation = { name, done: true, response, metadata: {} };
    resources.set(`${api}/${name}`, operation);
    return [200, operation];
  };

  const special = handleSpecial(resources, { ...call, path }, verb, finish);
  if (special !== undefined) return special;
  if (verb === undefined && COLLECTION.test(path)) {
    return method === 'GET' ? list(resources, key) : create(resources, { ...call, path }, finish);
  }
  // Pub/Sub creates with PUT, and every Firestore field exists implicitly.
  if (api === 'pubsub' && method === 'PUT')
    return insert(resources, key, { ...call.body, name: path }, finish);
  const found = resources.get(key) ?? (path.includes('/fields/') ? { name: path } : undefined);
  if (found === undefined) {
    return path.includes('/serviceAccounts/')
      ? failure(
          403,
          'PERMISSION_DENIED',
          "Permission 'iam.serviceAccounts.get' denied on resource (or it may not exist).",
        )
      : failure(404, 'NOT_FOUND', 'Requested entity was not found.');
  }
  const save = (changes: JsonObject): Reply => {
    resources.set(key, { ...found, ...changes });
    return finish({ ...found, ...changes });
  };
  switch (verb ?? method) {
    case 'GET':
      return [200, found];
    case 'PATCH':
      return save(updated(found, call));
    case 'DELETE':
      remove(resources, key);
      if (api === 'cloudfunctions') remove(resources, runServiceKey(path));
      return finish({});
    case 'pause':
      return save({ state: 'PAUSED' });
    case 'resume':
      return save({ state: 'RUNNING' });
    case 'modifyPushConfig':
      return save(call.body);
    case 'iam':
    case 'getIamPolicy':
    case 'setIamPolicy':
      if (verb === 'setIamPolicy' || method === 'PUT') {
        resources.set(`${key}:policy`, {
          bindings: objectOf(call.body['policy'] ?? call.body)['bindings'] ?? [],
        });
      }
      return [200, { etag: 'ACAB', ...resources.get(`${key}:policy`) }];
    default:
      return failure(400, 'UNIMPLEMENTED', `The stand-in has no ${verb ?? method}.`);
  }
}

type Finish = (response: JsonObject) => Reply;

const objectOf = (value: Json | undefined): JsonObject => (value ?? {}) as JsonObject;
const lastPart = (path: string): string => path.slice(path.lastIndexOf('/') + 1);
const runServiceKey = (functionName: string): string =>
  `run/${functionName.replace('/functions/', '/services/')}`;

function handleSpecial(
  resources: Resources,
  call: Call,
  verb: string | undefined,
  finish: Finish,
): Reply | undefined {
  const { api, path, body } = call;
  switch (verb ?? '') {
    case 'testIamPermissions':
      // Google's roles have datastore.schemas.update in place of this permission.
      return [
        200,
        {
          permissions: (body['permissions'] as string[]).filter(
            (name) => name !== 'datastore.indexes.update',
          ),
        },
      ];
    case 'batchEnable':
      for (const id of body['serviceIds'] as string[]) resources.set(`${api}/${path}/${id}`, enabled(id));
      return finish({});
    case 'queryTestablePermissions':
      return [200, { permissions: [{ name: 'appengine.applications.get' }] }];
    case 'generateServiceIdentity':
      return finish({ email: 'service-123@gcp-sa-pubsub.iam.gserviceaccount.com' });
    case 'generateUploadUrl':
      return [
        200,
        { uploadUrl: `${call.origin}/v2/upload`, storageSource: { bucket: 'sources', object: 'source.zip' } },
      ];
    default:
      // Uploaded sources are not stored.
      if (path === 'upload' || (path.endsWith('/o') && call.method === 'POST')) return [200, body];
      return path.endsWith('/runtimes')
        ? [200, { runtimes: [{ name: 'nodejs22', environment: 'GEN_2' }] }]
        : undefined;
  }
}

function list(resources: Resources, key: string): Reply {
  // "-" means every location, and the tests use only one.
  if (key.includes('/locations/-/')) return list(resources, key.replace('/-/', '/europe-west1/'));
  const items = [...resources]
    .filter(([name]) => name.startsWith(`${key}/`) && !/[/:]/.test(name.slice(key.length + 1)))
    .map(([, item]) => item);
  // Google omits an empty list.
  return [200, items.length === 0 ? {} : { [LIST_FIELDS[lastPart(key)] ?? lastPart(key)]: items }];
}

function create(resources: Resources, { api, path, query, body }: Call, finish: Finish): Reply {
  const given = [...query, ...Object.entries(body)].find(([field]) => /^(id|name|\w+Id)$/.test(field))?.[1];
  let id = typeof given === 'string' ? lastPart(given) : String(resources.size);
  while (given === undefined && resources.has(`${api}/${path}/${id}`)) id += '0';
  if (path.endsWith('/serviceAccounts')) id += `@${PROJECT}.iam.gserviceaccount.com`;
  const name = `${path}/${id}`;
  const defaults: Record<string, JsonObject> = {
    serviceAccounts: { email: id },
    queues: { state: 'RUNNING' },
    functions: {
      environment: 'GEN_2',
      state: 'ACTIVE',
      serviceConfig: {
        ...objectOf(body['serviceConfig']),
        uri: `https://${id}.example`,
        service: runServiceKey(name).slice('run/'.length),
      },
    },
  };
  if (api === 'cloudfunctions') resources.set(runServiceKey(name), {});
  if (api === 'appengine') {
    const service = path.replace(/\/versions$/, '');
    resources.set(`${api}/${service}`, { id: lastPart(service), name: service });
  }
  return insert(resources, `${api}/${name}`, { ...body, ...defaults[lastPart(path)], name }, finish);
}

function insert(resources: Resources, key: string, resource: JsonObject, finish: Finish): Reply {
  if (resources.has(key)) return failure(409, 'ALREADY_EXISTS', 'Resource already exists.');
  resources.set(key, resource);
  return finish(resource);
}

function remove(resources: Resources, key: string): void {
  for (const name of resources.keys()) {
    if (name === key || name === `${key}:policy` || name.startsWith(`${key}/`)) resources.delete(name);
  }
}

/** Applies a PATCH: the fields of the update mask, or all fields of the body if there is no mask. */
function updated(resource: JsonObject, { body, query }: Call): JsonObject {
  const source = objectOf(body['subscription'] ?? body);
  const mask = query.get('updateMask') ?? (body['updateMask'] as string | undefined);
  const copy = (to: JsonObject, from: JsonObject, [field = '', ...rest]: readonly string[]): JsonObject =>
    rest.length > 0 && (field in to || field in from)
      ? { ...to, [field]: copy(objectOf(to[field]), objectOf(from[field]), rest) }
      : { ...to, [field]: from[field] ?? null };
  return (mask?.split(',') ?? Object.keys(source))
    .map((field) => field.replaceAll(/_(\w)/g, (_, letter: string) => letter.toUpperCase()).split('.'))
    .reduce((result, field) => copy(result, source, field), resource);
}
