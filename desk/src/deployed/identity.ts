/**
 * Identifies the user who sent a request. Only the signed Identity-Aware Proxy assertion is trusted, because any client
 * that reaches the service can forge the unsigned headers: https://cloud.google.com/iap/docs/signed-headers-howto
 */
import { HTTPException } from 'hono/http-exception';
import { createRemoteJWKSet, errors, type JWTVerifyGetKey, jwtVerify } from 'jose';
import type { Actor } from 'pubsub-guarantees/desk';
import type { Config } from './config.ts';

const IAP_ISSUER = 'https://cloud.google.com/iap';
/** The clock skew that Google recommends allowing. */
const SKEW_SECONDS = 30;

/** `jose` caches the keys for ten minutes. An unknown key causes at most one fetch every 30 s. */
export function iapKeys(url = 'https://www.gstatic.com/iap/verify/public_key-jwk'): JWTVerifyGetKey {
  const keys = createRemoteJWKSet(new URL(url));
  return (header, token) =>
    keys(header, token).catch((cause: unknown) => {
      if (cause instanceof errors.JWKSNoMatchingKey || cause instanceof errors.JWKSMultipleMatchingKeys)
        throw cause;
      throw new HTTPException(503, {
        message: 'Could not fetch the public keys of Identity-Aware Proxy. Try again.',
        cause,
      });
    });
}

/** Rejects with HTTPException: 401 without a valid assertion, 503 without Google's keys. */
export async function identify(request: Request, config: Config, keys: JWTVerifyGetKey): Promise<Actor> {
  const assertion = request.headers.get('x-goog-iap-jwt-assertion');
  if (assertion === null)
    throw unauthenticatedError('The request did not come through Identity-Aware Proxy.');
  const { payload } = await jwtVerify(assertion, keys, {
    algorithms: ['ES256'],
    issuer: IAP_ISSUER,
    audience: config.audience,
    requiredClaims: ['exp'],
    maxTokenAge: '10 minutes',
    clockTolerance: SKEW_SECONDS,
  }).catch((error: unknown) => {
    throw error instanceof errors.JOSEError
      ? unauthenticatedError(`The Identity-Aware Proxy assertion is not valid: ${error.message}`)
      : error;
  });
  const { email, hd: domain } = payload;
  if (typeof email !== 'string' || email === '')
    throw unauthenticatedError('The Identity-Aware Proxy assertion has no email address.');
  const name = email.toLowerCase();
  // A personal Google account can have an address at any domain. Only `hd` proves that the domain manages the account.
  const domainRole = typeof domain === 'string' ? config.roles.get(domain.toLowerCase()) : undefined;
  const grantedRole = config.roles.get(name) ?? domainRole ?? 'viewer';
  // IAM is what makes Desk read-only. Capping the role only hides actions that IAM would reject.
  const role = config.mode === 'view' && grantedRole !== 'viewer' ? 'reader' : grantedRole;
  return { name, how: 'iap', role, hidesData: config.hidesData };
}

const unauthenticatedError = (message: string): HTTPException => new HTTPException(401, { message });
