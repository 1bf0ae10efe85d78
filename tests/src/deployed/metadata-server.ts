/** The metadata server of one instance, which issues the tokens of its service account. */
import { createServer, type Server } from 'node:http';
import type { Identity } from '../../../emulator/src/identity.ts';
import type { AccessTokens } from './access-tokens.ts';
import { KEEP_ALIVE } from './loopback-server.ts';

export type Instance = Readonly<{
  account: string;
  /** A request for which this returns true never gets a response. */
  isUnanswered?: (path: string) => boolean;
}>;

const ACCOUNT_PATH = '/computeMetadata/v1/instance/service-accounts/default';

export function createMetadataServer(
  { account, isUnanswered }: Instance,
  tokens: AccessTokens,
  signer: Identity,
): Server {
  const routes: Readonly<Record<string, (query: URLSearchParams) => string>> = {
    '/computeMetadata/v1/instance': () => 'service-accounts/\n',
    [`${ACCOUNT_PATH}/token`]: (query) =>
      tokens.issue({ account, scopes: query.get('scopes') ?? 'auth/cloud-platform' }),
    [`${ACCOUNT_PATH}/identity`]: (query) =>
      signer.token({ email: account, audience: query.get('audience') ?? '' }),
  };
  return createServer(KEEP_ALIVE, ({ url = '', headers }, response) => {
    const { pathname, searchParams } = new URL(url, 'http://127.0.0.1');
    if (isUnanswered?.(pathname)) return;
    response.setHeader('metadata-flavor', 'Google');
    if (headers['metadata-flavor'] !== 'Google') return void response.writeHead(403).end();
    const body = routes[pathname]?.(searchParams);
    response.writeHead(body === undefined ? 404 : 200).end(body);
  });
}
