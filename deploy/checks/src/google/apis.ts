/**
 * A stateful fake of the Google APIs that a deployment uses. It enforces the documented API rules that a deployment
 * could violate, and fills in Google's default values. It checks no permissions, unless a test uses
 * `deployer-roles.ts`.
 */
import { addApp, appEngine } from './app-engine.ts';
import { artifactRegistry, submitBuild } from './builds.ts';
import { type Call, failure, lastPart, notFound, type Reply, stringOf } from './call.ts';
import { type Api, Cloud, type Options, type Request } from './cloud.ts';
import { firestore } from './firestore.ts';
import { rejectFirstUse } from './first-use.ts';
import { cloudFunctions, cloudRun } from './functions.ts';
import { iam } from './iam.ts';
import { handleLocation } from './locations.ts';
import { logging } from './logging.ts';
import { cloudScheduler, cloudTasks, pubsub } from './messaging.ts';
import { monitoring } from './monitoring.ts';
import {
  addNewProject,
  addProject,
  billing,
  enableService,
  PROJECT,
  PROJECT_NUMBER,
  rejectDisabledApi,
  resourceManager,
  serviceUsage,
} from './projects.ts';
import { iamPolicy, standardMethod } from './standard-methods.ts';
import { storage } from './storage.ts';
import { cloudSql, compute, redis, secretManager, serviceNetworking } from './stores.ts';
import { failUnreliably } from './unreliable.ts';

/** The fake APIs, keyed by the first label of their host names. */
export const APIS: Readonly<Record<string, Api>> = {
  appengine: appEngine,
  artifactregistry: artifactRegistry,
  cloudbilling: billing,
  cloudbuild: {},
  cloudfunctions: cloudFunctions,
  cloudresourcemanager: resourceManager,
  cloudscheduler: cloudScheduler,
  cloudtasks: cloudTasks,
  compute,
  eventarc: { hasOperations: true },
  firestore,
  iam,
  // Identity-Aware Proxy resources are never created explicitly. They have only an IAM policy.
  iap: { handle: iamPolicy },
  logging,
  monitoring,
  pubsub,
  redis,
  run: {
    ...cloudRun,
    handle: (cloud, request) =>
      request.action === 'submit' ? submitBuild(cloud, request) : cloudRun.handle?.(cloud, request),
  },
  secretmanager: secretManager,
  servicenetworking: serviceNetworking,
  serviceusage: serviceUsage,
  sqladmin: cloudSql,
  storage,
};

export function createCloud(options: Options): Cloud {
  const cloud = new Cloud(options);
  const parent = { type: 'organization', id: '987654321098' };
  if (options.newProject) {
    addNewProject(cloud, PROJECT, PROJECT_NUMBER, { parent });
    return cloud;
  }
  addProject(cloud, PROJECT, PROJECT_NUMBER);
  enableService(cloud, PROJECT, 'appengine.googleapis.com', 0);
  addApp(cloud, PROJECT, { locationId: 'europe-west' });
  const name = `apps/${PROJECT}/services/default`;
  cloud.resources.set(`appengine/${name}`, { name, id: 'default' });
  return cloud;
}

export function handle(cloud: Cloud, call: Call): Reply {
  cloud.finishDueOperations();
  const request = parse(cloud, call);
  const { kind, key, path, project } = request;
  const injected = failUnreliably(cloud, request);
  if (injected !== undefined) return injected;
  const operation = kind.endsWith('operations') ? cloud.operation(lastPart(path)) : undefined;
  if (operation !== undefined) return [200, operation];
  if (project !== '' && !cloud.resources.has(`cloudresourcemanager/projects/${project}`)) return notFound();
  if (call.path.startsWith('projects/-/serviceAccounts/') && !cloud.resources.has(key)) {
    // Without a project in the path, Google does not reveal whether the account exists.
    const message = "Permission 'iam.serviceAccounts.get' denied on resource (or it may not exist).";
    return failure(403, 'PERMISSION_DENIED', message);
  }
  const api = APIS[call.api] ?? {};
  return (
    rejectDisabledApi(cloud, request) ??
    handleLocation(request) ??
    rejectFirstUse(cloud, request) ??
    api.handle?.(cloud, request) ??
    standardMethod(cloud, api, request)
  );
}

function parse(cloud: Cloud, call: Call): Request {
  const [, name = '', verb] = /^(.*?)\/?(?::(\w+))?$/s.exec(call.path) ?? [];
  const parts = name.split('/');
  const project = findProject(cloud, call, parts);
  if (parts[0] === 'projects' && parts.length > 1) parts[1] = project;
  const path = parts.join('/');
  return {
    ...call,
    path,
    project,
    action: verb ?? call.method,
    key: `${call.api}/${path}`,
    kind: parts.filter((_, index) => index % 2 === 0).join('/'),
    // A path alternates collection names and IDs, so an odd number of segments means a collection. Storage objects are
    // the exception, because their names may contain slashes.
    isCollection: parts.length % 2 === 1 && !/^b\/[^/]+\/o\//.test(path),
  };
}

function findProject(cloud: Cloud, { query, body }: Call, [root, id, , account]: readonly string[]): string {
  if (root === 'b') return query.get('project') ?? '';
  if (root === 'apps') return id ?? stringOf(body['id']);
  if ((root !== 'projects' && root !== 'namespaces') || id === undefined) return '';
  if (id === '-')
    return /([^@]+)(?:@appspot|\.iam)\.gserviceaccount\.com$/.exec(account ?? '')?.[1] ?? PROJECT;
  const numbered = cloud
    .children('cloudresourcemanager/projects')
    .find((each) => each['projectNumber'] === id);
  return numbered === undefined ? id : stringOf(numbered['projectId']);
}
