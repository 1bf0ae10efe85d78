/**
 * The errors of Google's APIs that pass by themselves. Terraform and gcloud report errors only as text, so these are
 * patterns for that text in lower case. `npm run generate` copies them to deploy/gcloud/model.bash, so use only POSIX syntax.
 */
export const TRANSIENT_ERRORS: readonly RegExp[] = [
  // Rate limits. An error may quote a resource's name, so no pattern can match a name such as `rate_limit_exceeded`.
  /(error |http |status=.)429|(quota|resource_exhausted).*per minute/,
  /rate limit exceeded|(, |reason[^a-z]+)(user)?rate_?limit_?exceeded/,
  // Concurrent changes. A region's first functions all try to create Google's source bucket.
  /could not create bucket gcf-v2-sources/,
  /cross-transaction contention|too much contention|underlying data changed|concurrent database changes/,
  /concurrent policy changes|operation is already in progress|operationinprogress|sync mutate calls/,
  /another activation or deactivation is in progress|encountered internal error.*160009/,
  // A new project's first topic, as gcloud reports it. The provider has already waited if it reports this error.
  /failed to create topic.*retry this operation/,
  // A new account or custom role, or an API that was just enabled.
  /service account [^ ]+ (does not exist|was not found)/,
  /role .projects[^ ]+ does not exist in the resource/,
  /api has not been used in project/,
  // New grants: for a secret, for the account that builds, and for Google's service agents.
  /permission denied on secret/,
  /missing permission on the build service account|access to bucket [^ ]+ denied/,
  /(build (failed|ended)|cloud build|resolve source).*(does not have .*access|permission [^ ]+ denied)/,
  /unable to retrieve the repository metadata|eventarc service agent/,
  /unable to retrieve p4sa|service account is missing required iam permissions/,
  /service agent .*must have permission to read the image.*(gcf-artifacts|cloud-run-source-deploy|pkg.dev[^ ]*[/]pubsub-guarantees)/,
  // A build without its grants often names no cause.
  /build failed.*(an unexpected error occurred|check build logs for details)/,
  // A build that waited too long in Cloud Build's queue, as our build step, Cloud Functions and App Engine report it.
  /build (ended with|failed with status:?|[^ ]+ status:) expired/,
  // App Engine reports several failures of a new app's first version only as internal errors.
  /((standardappversion|servicesplittraffic): error code |gcloud[.]app[.].*error response: .)13/,
  // Firestore blocks the ID of a deleted database for about five minutes.
  /database id .* is not available.*retry in/,
];

/** The limit on a project's accounts has the status of a rate limit, but does not pass. */
export const PERMANENT_ERROR: RegExp = /service accounts (on|per) project/;

/**
 * The errors of a call that names a new database, account or other resource before it is ready. A missing role or
 * resource causes the same errors, so they are retried only after a creation, and only `UNREADY_RETRIES` times.
 */
export const UNREADY_ERROR: RegExp =
  /caller does not have permission|oidc_token::service_account_email|not_found: |googleapi: error 404|resource not found/;

/** Two minutes, in which a change to IAM typically takes effect. */
export const UNREADY_RETRIES = 5;

export const BACKOFF_SECONDS: readonly number[] = [5, 10, 15, 30, 60, 60, 60, 120, 120, 120];

/** Stops an enclosing retry loop from multiplying the wait. It is text, so that it passes through Terraform's output. */
export const RETRIES_EXHAUSTED = 'The error remained after ten retries.';

const toLine = (text: string): string => text.toLowerCase().replaceAll(/\s+/g, ' ');

export const isUnreadyError = (text: string): boolean =>
  !text.includes(RETRIES_EXHAUSTED) && UNREADY_ERROR.test(toLine(text));

export function isTransientError(text: string): boolean {
  if (text.includes(RETRIES_EXHAUSTED)) return false;
  const line = toLine(text);
  return !PERMANENT_ERROR.test(line) && TRANSIENT_ERRORS.some((pattern) => pattern.test(line));
}
