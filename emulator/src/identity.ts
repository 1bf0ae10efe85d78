/**
 * Creates OIDC tokens like those that Google's push and task dispatchers send, signed with this stack's own key. The
 * key is generated on first use and is not persisted. To verify a token, fetch the public key from the stack (`GET
 * /oidc/jwks` on its control address), not from Google.
 */
import { generateKeyPairSync, type JsonWebKey, type KeyObject, randomUUID, sign } from 'node:crypto';
import type { Clock } from './time/clock.ts';

export type Identity = Readonly<{
  /** Returns a bearer token for the service account `email`, valid for one hour. */
  token(claims: Readonly<{ audience: string; email: string }>): string;
  /** Returns the public key as a JSON Web Key Set (RFC 7517). */
  jwks(): Readonly<{ keys: readonly JsonWebKey[] }>;
}>;

/** How long Google's tokens live: https://cloud.google.com/docs/authentication/token-types#id-lifetime */
const LIFETIME_SECONDS = 3_600;
const ISSUER = 'https://accounts.google.com';

export function createTokenSigner(clock: Clock): Identity {
  let keyPair: Readonly<{ id: string; privateKey: KeyObject; publicKey: KeyObject }> | undefined;
  const getKeyPair = () => {
    keyPair ??= { id: randomUUID(), ...generateKeyPairSync('rsa', { modulusLength: 2_048 }) };
    return keyPair;
  };
  return {
    token({ audience, email }) {
      const { id, privateKey } = getKeyPair();
      const now = Math.floor(clock.now() / 1_000);
      const claims = {
        iss: ISSUER,
        aud: audience,
        email,
        email_verified: true,
        sub: email,
        azp: email,
        iat: now,
        exp: now + LIFETIME_SECONDS,
      };
      const signingInput = `${toBase64UrlJson({ alg: 'RS256', typ: 'JWT', kid: id })}.${toBase64UrlJson(claims)}`;
      return `${signingInput}.${sign('RSA-SHA256', Buffer.from(signingInput), privateKey).toString('base64url')}`;
    },
    jwks() {
      const { id, publicKey } = getKeyPair();
      return { keys: [{ ...publicKey.export({ format: 'jwk' }), kid: id, use: 'sig', alg: 'RS256' }] };
    },
  };
}

const toBase64UrlJson = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64url');
