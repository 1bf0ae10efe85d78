/**
 * Validates an HTTP task's OIDC settings and adds the token to each attempt. Every attempt gets a new token, so a retry
 * never carries an expired one.
 */
import { invalidArgument } from '../edge/status.ts';
import type { Identity } from '../identity.ts';
import type { Headers } from './headers.ts';

export type OidcToken = Readonly<{
  serviceAccountEmail: string;
  /** If empty, the audience is the task's URL. */
  audience: string;
}>;

/**
 * Every service account address ends in gserviceaccount.com, including the App Engine and Compute Engine defaults
 * (https://cloud.google.com/iam/docs/service-account-types). The server signs tokens only for such addresses.
 */
const SERVICE_ACCOUNT_PATTERN = /^[a-z0-9][a-z0-9.:-]*@(?:[a-z0-9-]+\.)+gserviceaccount\.com$/;

/** Throws INVALID_ARGUMENT if the address is missing or is not a service account. */
export function validateOidcToken({ serviceAccountEmail, audience }: OidcToken): OidcToken {
  if (SERVICE_ACCOUNT_PATTERN.test(serviceAccountEmail)) return { serviceAccountEmail, audience };
  throw invalidArgument(
    serviceAccountEmail === ''
      ? 'HttpRequest.oidcToken.serviceAccountEmail is required.'
      : `HttpRequest.oidcToken.serviceAccountEmail ${JSON.stringify(serviceAccountEmail)} is not the e-mail address of a service account, as in name@project.iam.gserviceaccount.com.`,
  );
}

/**
 * Returns the headers with the token replacing the caller's Authorization header. The API reference says "all
 * Authorization headers … will be overridden" and, of the audience, "if not specified, the URI specified in target will
 * be used".
 */
export function withToken(headers: Headers, oidc: OidcToken, url: string, identity: Identity): Headers {
  const token = identity.token({ audience: oidc.audience || url, email: oidc.serviceAccountEmail });
  const otherHeaders = Object.entries(headers).filter(([name]) => name.toLowerCase() !== 'authorization');
  return { ...Object.fromEntries(otherHeaders), Authorization: `Bearer ${token}` };
}
