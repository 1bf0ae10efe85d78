/**
 * Verifies the OIDC token that Google adds to a push or a task.
 * https://cloud.google.com/pubsub/docs/authenticate-push-subscriptions
 */
import { type Certificates, OAuth2Client, type TokenPayload } from 'google-auth-library';
import type { Clock } from '../core/clock.ts';
import { type KeyReader, createKeyCache } from './google-keys.ts';

export { googleKeys, type KeyReader } from './google-keys.ts';

/** A token must name one of the audiences and one of the accounts. */
export type AcceptedTokens = Readonly<{ audiences: readonly string[]; serviceAccounts: readonly string[] }>;

/**
 * 401: the token is missing or invalid. 403: it belongs to another caller. 503: Google's keys are unavailable.
 * `proof` separates requests without a token, which anyone can send, from those that may carry a waiting message.
 */
export type TokenVerification =
  | Readonly<{ allowed: true }>
  | Readonly<{
      allowed: false;
      status: 401 | 403 | 503;
      reason: string;
      proof: 'none' | 'refused' | 'not judged';
    }>;

/** Both are Google's (https://developers.google.com/identity/openid-connect/openid-connect#validatinganidtoken). */
const ISSUERS = ['https://accounts.google.com', 'accounts.google.com'];
/** The allowed clock skew, which matches the library's allowance for `iat` and `exp`. */
const MAX_CLOCK_SKEW_MS = 300_000;
const MAX_VERIFIED_TOKENS = 100;

/** It counts only until other keys are fetched. Each request checks the expiry and the account again. */
type VerifiedToken = Readonly<{ payload: TokenPayload; certificates: Certificates }>;

/** Returns a function that checks the value of an Authorization header and never rejects. */
export function tokenVerifier(
  { audiences, serviceAccounts }: AcceptedTokens,
  readKeys: KeyReader,
  clock: Pick<Clock, 'now' | 'monotonic'>,
): (authorization: string) => Promise<TokenVerification> {
  const keysFor = createKeyCache(readKeys, () => clock.monotonic());
  // Google reuses a token for up to an hour, and its signature costs as much CPU time as the rest of a delivery.
  const verifiedTokens = new Map<string, VerifiedToken>();
  const payloadOf = async (token: string, certificates: Certificates): Promise<TokenPayload | undefined> => {
    const verifiedToken = verifiedTokens.get(token);
    if (verifiedToken?.certificates === certificates) return verifiedToken.payload;
    const payload = await verifiedPayloadOf(token, certificates, audiences);
    if (payload === undefined) return undefined;
    if (verifiedTokens.size >= MAX_VERIFIED_TOKENS) verifiedTokens.clear();
    verifiedTokens.set(token, { payload, certificates });
    return payload;
  };
  return async (authorization) => {
    const token = /^Bearer ([\w.~+/=-]+)$/i.exec(authorization)?.[1];
    if (token === undefined)
      return { allowed: false, status: 401, reason: 'The request has no bearer token.', proof: 'none' };
    const { alg, kid } = headerOf(token);
    // Google uses only this algorithm, so a token cannot choose another.
    if (alg !== 'RS256' || typeof kid !== 'string') {
      return rejection(401, 'The token is not signed with RS256, or has no key ID.');
    }
    let certificates: Certificates;
    try {
      certificates = await keysFor(kid);
    } catch {
      return {
        allowed: false,
        status: 503,
        reason: "Google's signing keys could not be fetched.",
        proof: 'not judged',
      };
    }
    return verifyClaims(await payloadOf(token, certificates), serviceAccounts, clock.now());
  };
}

function headerOf(token: string): Readonly<{ alg?: unknown; kid?: unknown }> {
  try {
    const header: unknown = JSON.parse(Buffer.from(token.split('.', 1)[0] ?? '', 'base64url').toString());
    return typeof header === 'object' && header !== null ? header : {};
  } catch {
    return {};
  }
}

/** Returns the payload if the signature, issuer, audience and time are valid, and otherwise undefined. */
async function verifiedPayloadOf(
  token: string,
  certificates: Certificates,
  audiences: readonly string[],
): Promise<TokenPayload | undefined> {
  try {
    const ticket = await new OAuth2Client().verifySignedJwtWithCertsAsync(
      token,
      certificates,
      [...audiences],
      ISSUERS,
    );
    return ticket.getPayload();
  } catch {
    // The error message contains the token, so it must not be logged.
    return undefined;
  }
}

function verifyClaims(
  payload: TokenPayload | undefined,
  serviceAccounts: readonly string[],
  nowMs: number,
): TokenVerification {
  if (payload === undefined) {
    return rejection(401, "The token's signature, issuer, audience or time is invalid.");
  }
  // Google reuses a token for up to its whole hour, so a token can expire on its way here.
  if (payload.exp * 1_000 + MAX_CLOCK_SKEW_MS <= nowMs) return rejection(401, 'The token has expired.');
  const { nbf } = payload as Readonly<{ nbf?: unknown }>;
  if (nbf !== undefined && !(typeof nbf === 'number' && nbf * 1_000 <= nowMs + MAX_CLOCK_SKEW_MS)) {
    return rejection(401, 'The token is not valid yet.');
  }
  if (payload.email_verified !== true) return rejection(403, "The token's email address is not verified.");
  if (payload.email === undefined || !serviceAccounts.includes(payload.email)) {
    return rejection(403, 'The token belongs to a different service account.');
  }
  return { allowed: true };
}

const rejection = (status: 401 | 403, reason: string): TokenVerification => ({
  allowed: false,
  status,
  reason,
  proof: 'refused',
});
