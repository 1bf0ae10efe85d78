/** Cloud Functions, and the Cloud Run service that serves each function. Nothing is built or run. */
import type { JsonObject } from '../module.ts';
import { lastPart, listOf, notFound, objectOf, type Reply, stringOf } from './call.ts';
import { type Api, type Cloud, OperationFailure, type Request } from './cloud.ts';
import { checkBuildAccess } from './first-use.ts';
import { handleJob } from './jobs.ts';
import { projectNumber } from './projects.ts';
import { reconcile, rejectRevision } from './revisions.ts';

const TO_LATEST = 'TRAFFIC_TARGET_ALLOCATION_TYPE_LATEST';
const SPLIT_TO_LATEST = 'INSTANCE_SPLIT_ALLOCATION_TYPE_LATEST';
const TO_REVISION = 'TRAFFIC_TARGET_ALLOCATION_TYPE_REVISION';

const serviceName = (functionName: string): string => functionName.replace('/functions/', '/services/');

export const cloudFunctions: Api = {
  hasOperations: true,
  handle(cloud, { action, kind, origin, path }) {
    if (action === 'generateUploadUrl') {
      const storageSource = { bucket: 'sources', object: 'source.zip' };
      return [200, { uploadUrl: `${origin}/v2/upload`, storageSource }];
    }
    // Uploaded sources are not stored.
    if (path === 'upload') return [200, {}];
    if (kind.endsWith('/runtimes')) {
      return [200, { runtimes: ['nodejs22', 'nodejs24'].map((name) => ({ name, environment: 'GEN_2' })) }];
    }
    if (action === 'DELETE') cloud.remove(`run/${serviceName(path)}`);
    return undefined;
  },
  complete(cloud, resource, request) {
    // A new function that fails to build or start still exists (`Function.state` in `cloudfunctions.v2.json`).
    const functionKey = `cloudfunctions/${stringOf(resource['name'])}`;
    if (!cloud.resources.has(functionKey))
      cloud.resources.set(functionKey, { ...resource, environment: 'GEN_2', state: 'FAILED' });
    const buildError = checkBuildAccess(cloud, request, resource);
    if (buildError !== undefined) throw new OperationFailure(buildError);
    const name = serviceName(stringOf(resource['name']));
    const config = objectOf(resource['serviceConfig']);
    const variables = { LOG_EXECUTION_ID: 'true', ...objectOf(config['environmentVariables']) };
    // If traffic was moved to an older revision, it stays there unless this request sets `allTrafficOnLatestRevision`.
    const movesTraffic = objectOf(request.body['serviceConfig'])['allTrafficOnLatestRevision'] === true;
    const { traffic, ...before } = cloud.resources.get(`run/${name}`) ?? {};
    const service = reconcileService(cloud, request, {
      ...before,
      ...(!movesTraffic && traffic !== undefined && { traffic }),
      name,
      template: {
        serviceAccount: stringOf(config['serviceAccountEmail']),
        containers: [{ env: Object.entries(variables).map(([key, value]) => ({ name: key, value })) }],
      },
    });
    return {
      ...resource,
      environment: 'GEN_2',
      state: 'ACTIVE',
      url: stringOf(service['uri']),
      buildConfig: { automaticUpdatePolicy: {}, ...objectOf(resource['buildConfig']) },
      serviceConfig: {
        timeoutSeconds: 60,
        availableMemory: '256M',
        ingressSettings: 'ALLOW_ALL',
        ...config,
        environmentVariables: variables,
        service: name,
        uri: stringOf(service['uri']),
        revision: lastPart(stringOf(service['latestReadyRevision'])),
      },
    };
  },
};

function reconcileService(cloud: Cloud, request: Request, service: JsonObject): JsonObject {
  const name = stringOf(service['name']);
  return reconcile(cloud, request, {
    traffic: [{ type: TO_LATEST, percent: 100 }],
    ...service,
    uri: `https://${lastPart(name)}-${projectNumber(cloud, request.project)}.${name.split('/')[3]}.run.app`,
  });
}

export const cloudRun: Api = {
  hasOperations: true,
  handle(cloud, request) {
    if (request.kind.startsWith('projects/locations/jobs')) return handleJob(cloud, request);
    return request.kind === 'namespaces/services' ? handleV1(cloud, request) : rejectRevision(cloud, request);
  },
  complete: (cloud, resource, request) =>
    request.kind.endsWith('/workerPools')
      ? reconcile(cloud, request, {
          launchStage: 'GA',
          instanceSplits: [{ type: SPLIT_TO_LATEST, percent: 100 }],
          ...resource,
        })
      : reconcileService(cloud, request, { launchStage: 'GA', ...resource }),
};

/** gcloud uses version 1 of the API, which shows the same services as Knative objects. Only their traffic can change. */
function handleV1(cloud: Cloud, { action, body, path, project, isCollection }: Request): Reply {
  const services = cloud.children(`run/projects/${project}/locations/-/services`);
  if (isCollection) return [200, { items: services.map((service) => asKnative(service, project)) }];
  const found = services.find(({ name }) => lastPart(stringOf(name)) === lastPart(path));
  if (found === undefined) return notFound();
  if (action !== 'PUT') return [200, asKnative(found, project)];
  const traffic = listOf(objectOf(body['spec'])['traffic']).map(({ revisionName, percent = 0 }) =>
    revisionName ? { type: TO_REVISION, revision: revisionName, percent } : { type: TO_LATEST, percent },
  );
  const service = { ...found, traffic, trafficStatuses: traffic };
  cloud.resources.set(`run/${stringOf(found['name'])}`, service);
  return [200, asKnative(service, project)];
}

function asKnative(service: JsonObject, namespace: string): JsonObject {
  const generation = Number(service['generation']);
  const latest = lastPart(stringOf(service['latestReadyRevision']));
  const traffic = listOf(service['traffic']).map(
    ({ revision, percent = 0 }): JsonObject =>
      revision ? { revisionName: revision, percent } : { latestRevision: true, percent },
  );
  return {
    apiVersion: 'serving.knative.dev/v1',
    kind: 'Service',
    metadata: { name: lastPart(stringOf(service['name'])), namespace, generation },
    spec: { template: { metadata: {}, spec: { containers: [{}] } }, traffic },
    status: {
      observedGeneration: generation,
      conditions: ['Ready', 'ConfigurationsReady', 'RoutesReady'].map((type) => ({ type, status: 'True' })),
      latestReadyRevisionName: latest,
      latestCreatedRevisionName: latest,
      traffic: traffic.map((target) => ({ revisionName: latest, ...target })),
      url: stringOf(service['uri']),
    },
  };
}
