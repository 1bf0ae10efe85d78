/**
 * The revisions of Cloud Run's services and worker pools. The source is the discovery document `run.v2.json`: the field
 * `Service.reconciling` and the parameter `forceNewRevision`.
 */
import { isDeepStrictEqual } from 'node:util';
import type { JsonObject } from '../module.ts';
import {
  alreadyExists,
  firstParts,
  invalid,
  lastPart,
  listOf,
  objectOf,
  type Reply,
  stringOf,
} from './call.ts';
import { type Cloud, OperationFailure, type Request } from './cloud.ts';
import { checkImageAccess } from './unreliable.ts';

const RESERVED_VARIABLES = /^(PORT|K_SERVICE|K_REVISION|K_CONFIGURATION)$/;

export function rejectRevision(cloud: Cloud, request: Request): Reply | undefined {
  const { body } = request;
  if (!('template' in body)) return undefined;
  if (isNameTaken(cloud, request)) return alreadyExists();

  const names = variablesOf(objectOf(body['template'])).map(({ name }) => stringOf(name));
  const badName = names.find((name, index) => RESERVED_VARIABLES.test(name) || names.indexOf(name) < index);
  return badName === undefined ? undefined : invalid(`The variable ${badName} is reserved or set twice.`);
}

/**
 * Stores a service or worker pool, with a new revision if its template has changed. If the latest revision did not
 * start, the new settings stay, the old revision keeps serving, and the operation fails.
 */
export function reconcile(cloud: Cloud, request: Request, desired: JsonObject): JsonObject {
  const key = `run/${stringOf(desired['name'])}`;
  const before = cloud.resources.get(key) ?? {};
  const generation = String(Number(before['generation'] ?? 0) + 1);
  // Each deployment of a function builds a new image.
  const isForced = request.query.get('forceNewRevision') === 'true' || request.api === 'cloudfunctions';
  const latestCreatedRevision =
    isForced || !isDeepStrictEqual(before['template'], desired['template'])
      ? addRevision(cloud, request, desired)
      : stringOf(before['latestCreatedRevision']);
  const [terminalCondition = readyCondition()] = listOf(
    cloud.resources.get(`run/${latestCreatedRevision}`)?.['conditions'],
  );
  const isReady = terminalCondition['state'] === 'CONDITION_SUCCEEDED';
  const resource = {
    ...desired,
    generation,
    latestCreatedRevision,
    terminalCondition,
    ...(isReady && {
      observedGeneration: generation,
      latestReadyRevision: latestCreatedRevision,
      ...('traffic' in desired && { trafficStatuses: listOf(desired['traffic']) }),
      ...('instanceSplits' in desired && { instanceSplitStatuses: listOf(desired['instanceSplits']) }),
    }),
  };
  cloud.resources.set(key, resource);
  if (!isReady) throw new OperationFailure(stringOf(terminalCondition['message']));
  return resource;
}

/** Tries to start a new revision, and returns its name. */
function addRevision(cloud: Cloud, { project }: Request, owner: JsonObject): string {
  const [parent, template] = [stringOf(owner['name']), objectOf(owner['template'])];
  const { revision, ...settings } = template;
  const number = cloud.children(`run/${parent}/revisions`).length + 1;
  const id = stringOf(revision) || `${lastPart(parent)}-${String(number).padStart(5, '0')}`;
  const name = `${parent}/revisions/${id}`;
  const cause =
    checkImageAccess(cloud, stringOf(listOf(template['containers'])[0]?.['image'])) ??
    checkSecretAccess(cloud, project, template) ??
    cloud.options.startRevision?.(template);
  cloud.resources.set(`run/${name}`, {
    ...settings,
    name,
    service: lastPart(parent),
    createTime: cloud.timestamp(),
    conditions: [readyCondition(cause && `Revision '${id}' is not ready and cannot serve traffic. ${cause}`)],
  });
  return name;
}

export const readyCondition = (error?: string): JsonObject =>
  error === undefined
    ? { type: 'Ready', state: 'CONDITION_SUCCEEDED' }
    : { type: 'Ready', state: 'CONDITION_FAILED', message: error };

/**
 * Returns an error message if the account of a revision or task template cannot read one of its secrets, as in
 * https://github.com/sourcegraph/sourcegraph-public-snapshot/pull/59045. A project's first attempt fails even with the
 * grant, because grants take effect late: https://github.com/DefangLabs/pulumi-defang/issues/115
 */
export function checkSecretAccess(cloud: Cloud, project: string, template: JsonObject): string | undefined {
  const account = stringOf(template['serviceAccount']);
  const unreadable = secretsOf(variablesOf(template), listOf(template['volumes'])).find((secret) => {
    const policy = cloud.resources.get(`secretmanager/projects/${project}/secrets/${secret}:policy`);
    return (
      !JSON.stringify(policy ?? {}).includes(`"serviceAccount:${account}"`) ||
      cloud.failsOnce(project, 'secret')
    );
  });
  return (
    unreadable &&
    `Permission denied on secret: projects/${project}/secrets/${unreadable}/versions/latest for Revision service account ${account}.`
  );
}

const variablesOf = (template: JsonObject): readonly JsonObject[] =>
  listOf(template['containers']).flatMap(({ env }) => listOf(env));

/** The services and worker pools of a region share their names. */
function isNameTaken({ resources }: Cloud, { action, key, query }: Request): boolean {
  const id = query.get('serviceId') ?? query.get('workerPoolId');
  return (
    action === 'POST' &&
    ['services', 'workerPools'].some((collection) =>
      resources.has(`${firstParts(key, 5)}/${collection}/${id}`),
    )
  );
}

const secretsOf = (variables: readonly JsonObject[], volumes: readonly JsonObject[]): string[] =>
  [
    ...variables.map(({ valueSource }) => objectOf(valueSource)['secretKeyRef']),
    ...volumes.map(({ secret }) => secret),
  ]
    .map((reference) => lastPart(stringOf(objectOf(reference)['secret'])))
    .filter((secret) => secret !== '');
