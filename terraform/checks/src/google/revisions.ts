/** The rules that Cloud Run applies to a new or changed service or worker pool. */
import type { JsonObject } from '../module.ts';
import {
  alreadyExists,
  failedPrecondition,
  firstParts,
  invalid,
  lastPart,
  listOf,
  objectOf,
  type Reply,
  stringOf,
} from './call.ts';
import type { Cloud, Request } from './cloud.ts';

const RESERVED_VARIABLES = /^(PORT|K_SERVICE|K_REVISION|K_CONFIGURATION)$/;

export function rejectRevision(cloud: Cloud, request: Request): Reply | undefined {
  const { body, project } = request;
  if (!('template' in body)) return undefined;
  if (isNameTaken(cloud, request)) return alreadyExists();

  const template = objectOf(body['template']);
  const variables = listOf(template['containers']).flatMap(({ env }) => listOf(env));
  const names = variables.map(({ name }) => stringOf(name));
  const badName = names.find((name, index) => RESERVED_VARIABLES.test(name) || names.indexOf(name) < index);
  if (badName !== undefined) return invalid(`The variable ${badName} is reserved or set twice.`);

  const account = stringOf(template['serviceAccount']);
  const unreadable = secretsOf(variables, listOf(template['volumes'])).find((secret) => {
    const policy = cloud.resources.get(`secretmanager/projects/${project}/secrets/${secret}:policy`);
    return !JSON.stringify(policy ?? {}).includes(`"serviceAccount:${account}"`);
  });
  return unreadable === undefined
    ? undefined
    : failedPrecondition(
        `Permission denied on secret ${unreadable} for Revision service account ${account}.`,
      );
}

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
