/**
 * The failures of the option `unreliable`. Each occurs once. Unless a comment says otherwise, the source is the named
 * function of Google's Terraform provider, which retries or polls for the failure.
 */
import { failedPrecondition, failure, notFound, type Reply } from './call.ts';
import type { Cloud, Request } from './cloud.ts';

const aborted = (message: string): Reply => failure(409, 'ABORTED', message);
const failedOperation = (message: string): Reply => [
  200,
  { name: 'operations/failed', done: true, error: { code: 13, message } },
];

/** Each pattern matches `API ACTION KIND`, followed by ` exists` if the resource exists. */
const FAILURES: readonly (readonly [RegExp, Reply])[] = [
  // isCommonRetryableErrorCode
  [/^cloudresourcemanager GET/, failure(500, 'INTERNAL', 'Internal error encountered.')],
  [/^run (submit|run) /, failure(503, 'UNAVAILABLE', 'The service is currently unavailable.')],
  [
    /^(serviceusage generateServiceIdentity|cloudtasks purge)/,
    failure(429, 'RESOURCE_EXHAUSTED', 'Slow down.'),
  ],
  // is403QuotaExceededPerMinuteError and isSubnetworkUnreadyError
  [
    /^compute GET/,
    failure(
      403,
      'PERMISSION_DENIED',
      "Quota exceeded for quota metric 'Reads' and limit 'Reads per minute' of service",
    ),
  ],
  [
    /^compute GET/,
    [
      400,
      { error: { message: 'subnetworks/default is not ready', errors: [{ reason: 'resourceNotReady' }] } },
    ],
  ],
  // CommonRefreshFunc
  [/ GET \S*operations$/, notFound()],
  // ServiceUsageServiceBeingActivated, handleServiceUsageRetryablePreconditionError and ServiceUsageInternalError160009
  [/ batchEnable /, failedPrecondition('Another activation or deactivation is in progress.')],
  [/ batchEnable /, failedPrecondition('Precondition check failed.')],
  [
    / batchEnable /,
    failedOperation('Enabling encountered internal error 160009 with failed services [pubsub].'),
  ],
  // PubsubTopicProjectNotReady and PollCheckForExistence
  [
    /^pubsub PUT projects\/topics/,
    failedPrecondition('If the project is new, wait and then retry this operation.'),
  ],
  [/^pubsub GET projects\/topics exists/, notFound()],
  [/^pubsub GET projects\/subscriptions exists/, notFound()],
  // IsAppEngineRetryableError
  [/^appengine DELETE/, aborted('An operation is already in progress.')],
  [/^appengine DELETE/, failure(404, 'NOT_FOUND', 'Unable to retrieve P4SA from GAIA.')],
  // IsSqlOperationInProgressError and IsSqlInternalError
  [/^sqladmin PATCH/, aborted('The instance is busy.')],
  [
    /^sqladmin DELETE/,
    [200, { name: 'failed', status: 'DONE', error: { errors: [{ code: 'INTERNAL_ERROR' }] } }],
  ],
  // The provider runs no builds. This response for a new build account is assumed.
  [/^run submit /, notFound()],
];

export function failUnreliably(cloud: Cloud, { api, action, key, kind }: Request): Reply | undefined {
  if (!cloud.options.unreliable) return undefined;
  const call = `${api} ${action} ${kind}${cloud.resources.has(key) ? ' exists' : ''}`;
  return FAILURES.find(
    ([pattern], index) => pattern.test(call) && cloud.failsOnce('', `failure ${index}`),
  )?.[1];
}

/** The message is from https://github.com/terraform-google-modules/terraform-docs-samples/issues/606 */
export const checkImageAccess = (cloud: Cloud, image: string): string | undefined =>
  cloud.options.unreliable && image.includes('.pkg.dev/') && cloud.failsOnce('', 'image')
    ? `Google Cloud Run Service Agent must have permission to read the image, ${image}.`
    : undefined;
