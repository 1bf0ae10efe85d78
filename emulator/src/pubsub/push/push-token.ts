/**
 * The OIDC token for authenticated pushes. As in the real service, one token is reused for many pushes, which avoids a
 * signature per push. A token is used for at most half of its one-hour lifetime, so it never arrives close to expiry.
 * https://cloud.google.com/pubsub/docs/authenticate-push-subscriptions
 */
import type { Clock } from '../../time/clock.ts';
import type { Identity } from '../../identity.ts';
import type { PushConfig } from '../wire.ts';

const TOKEN_REUSE_MS = 30 * 60 * 1000;

/**
 * Returns a function that gives the authorization header for a push. It gives no header if the configuration has no
 * OIDC token.
 */
export function pushToken(
  clock: Clock,
  { oidcToken, pushEndpoint }: PushConfig,
  identity: Identity | undefined,
): () => Readonly<Record<string, string>> {
  if (!oidcToken || identity === undefined) return () => ({});
  const email = oidcToken.serviceAccountEmail;
  const audience = oidcToken.audience === '' ? pushEndpoint : oidcToken.audience;
  let cachedToken: Readonly<{ authorization: string; at: number }> | undefined;
  return () => {
    const now = clock.now();
    if (cachedToken === undefined || now < cachedToken.at || now - cachedToken.at >= TOKEN_REUSE_MS) {
      cachedToken = { authorization: `Bearer ${identity.token({ audience, email })}`, at: now };
    }
    return { authorization: cachedToken.authorization };
  };
}
