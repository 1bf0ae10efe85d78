/**
 * The transient errors of a first deployment. On Google they depend on timing. Here each occurs once per project, so
 * that tests are deterministic and need not wait. The option `settled` turns them off.
 */
import type { JsonObject } from '../module.ts';
import { failure, firstParts, invalid, lastPart, objectOf, type Reply, stringOf } from './call.ts';
import type { Cloud, Request } from './cloud.ts';
import { projectNumber } from './projects.ts';
import { policyConflict } from './standard-methods.ts';

export const rejectFirstUse = (cloud: Cloud, request: Request): Reply | undefined =>
  rejectNewAccount(cloud, request) ??
  contendForPolicy(cloud, request) ??
  contendInFirestore(cloud, request) ??
  raceForSourceBucket(cloud, request);

/**
 * Other APIs do not know a new account at once: https://github.com/firebase/firebase-tools/issues/10859. A client that
 * has read the account back, as the Terraform provider does, counts as having waited for it.
 */
function rejectNewAccount(cloud: Cloud, { action, body, path, project }: Request): Reply | undefined {
  if (action === 'GET') cloud.unreadAccounts.delete(lastPart(path));
  if (action !== 'setIamPolicy') return undefined;
  const account = [...cloud.unreadAccounts].find((email) => JSON.stringify(body).includes(`:${email}"`));
  return account !== undefined && cloud.failsOnce(project, 'new account')
    ? invalid(`Service account ${account} does not exist.`)
    : undefined;
}

/**
 * Policy changes conflict during a project's first deployment of functions:
 * https://github.com/FlutterFlow/flutterflow-issues/issues/2397
 */
const contendForPolicy = (cloud: Cloud, { action, kind, project }: Request): Reply | undefined =>
  action === 'setIamPolicy' && kind === 'projects' && cloud.failsOnce(project, 'policy')
    ? policyConflict()
    : undefined;

/** The first fields of a database conflict: https://github.com/GoogleCloudPlatform/magic-modules/pull/9329 */
const contendInFirestore = (cloud: Cloud, { action, kind, project }: Request): Reply | undefined =>
  action === 'PATCH' && kind.endsWith('/collectionGroups/fields') && cloud.failsOnce(project, 'field')
    ? failure(409, 'ABORTED', 'Please retry, underlying data changed')
    : undefined;

/**
 * A region's first function creates the source bucket, and a concurrent one loses the race. The source is the
 * deployment notes of several public repositories, which quote this message. A function counts as concurrent if it is
 * requested before any other function of the region is active.
 */
function raceForSourceBucket(cloud: Cloud, { action, key, kind, path, project }: Request): Reply | undefined {
  if (action !== 'POST' || kind !== 'projects/locations/functions') return undefined;
  const region = lastPart(firstParts(path, 4));
  const others = cloud.children(key);
  const isConcurrent = others.length > 0 && others.every(({ state }) => state !== 'ACTIVE');
  return isConcurrent && cloud.failsOnce(project, `bucket in ${region}`)
    ? failure(409, 'ABORTED', `Could not create bucket ${sourceBucket(cloud, project, path)}.`)
    : undefined;
}

/**
 * Returns the error of a function's build that starts before its account's roles take effect:
 * https://github.com/GoogleCloudPlatform/magic-modules/pull/11909
 */
export function checkBuildAccess(
  cloud: Cloud,
  { path, project }: Request,
  { buildConfig }: JsonObject,
): string | undefined {
  const account = lastPart(stringOf(objectOf(buildConfig)['serviceAccount']));
  return account !== '' && cloud.failsOnce(project, 'build')
    ? `Build failed: Access to bucket ${sourceBucket(cloud, project, path)} denied. You must grant Storage Object Viewer permission to ${account}.`
    : undefined;
}

const sourceBucket = (cloud: Cloud, project: string, path: string): string =>
  `gcf-v2-sources-${projectNumber(cloud, project)}-${lastPart(firstParts(path, 4))}`;
