/**
 * Serves a local stack under Google's host names, over TLS. A program without emulator variables then takes the branch
 * of Google's clients that runs in a deployment: it checks certificates, and gets tokens from a metadata server.
 */
import { createPublicKey, type JsonWebKey } from 'node:crypto';
import { mkdtempDisposable, readFile } from 'node:fs/promises';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createServer as createTlsServer } from 'node:tls';
import { pathToFileURL } from 'node:url';
import { status } from '@grpc/grpc-js';
import { build } from 'esbuild';
import { type StackAddresses, systemClock } from 'pubsub-guarantees-emulator';
import { createTokenSigner, type Identity } from '../../../emulator/src/identity.ts';
import { AccessTokens } from './access-tokens.ts';
import {
  type Call,
  checkCall,
  checkReadRequest,
  checkTaskRequest,
  type IsAllowed,
  type Rejection,
} from './call-rules.ts';
import { authority, certificate } from './certificates.ts';
import { createGrpcRelay } from './grpc-relay.ts';
import { forward, KEEP_ALIVE, listenOnLoopback } from './loopback-server.ts';
import { createMetadataServer, type Instance } from './metadata-server.ts';

export const ENDPOINT_ORIGIN = 'https://endpoint.example';
const MONITORING_ORIGIN = 'https://monitoring.googleapis.com';
const REST_CHECKS: NodeJS.Dict<typeof checkTaskRequest> = {
  'https://cloudtasks.googleapis.com': checkTaskRequest,
  'https://pubsub.googleapis.com': checkReadRequest('pubsub'),
  [MONITORING_ORIGIN]: checkReadRequest('monitoring'),
};
const KEYS_URL = 'https://www.googleapis.com/oauth2/v1/certs';

export type FrontOptions = Readonly<{
  isAllowed?: IsAllowed;
  tokens?: AccessTokens;
  /** Maps a task's URL to a URL that the stack can call. */
  toLocalUrl?: (url: string) => string;
  /** The local server that receives the requests for ENDPOINT_ORIGIN. */
  endpointUrl?: string;
  /** Returns the current value of the time series that a Cloud Monitoring filter selects. The default is 0. */
  readMetric?: (filter: string) => number;
  /** Delays or rejects a valid gRPC call. The account identifies the calling program, which the stack's faults cannot. */
  injectFault?: (call: Call, account: string) => Promise<Rejection | undefined>;
}>;

export type Front = AsyncDisposable &
  Readonly<{
    /** One line for each request that Google would have rejected. */
    rejections: readonly string[];
    /** Signs identity tokens that the programs accept as Google's. They also accept the stack's. */
    signer: Identity;
    /** Starts a metadata server, and returns the settings of the process that uses it. */
    addInstance(
      instance: Instance,
    ): Promise<Readonly<{ env: Record<string, string>; nodeOptions: string[] }>>;
  }>;

export async function startFront(addresses: StackAddresses, options: FrontOptions = {}): Promise<Front> {
  const {
    isAllowed = () => true,
    tokens = new AccessTokens(),
    toLocalUrl,
    endpointUrl,
    injectFault,
    readMetric = () => 0,
  } = options;
  await using starting = new AsyncDisposableStack();
  const { path: folder } = starting.use(await mkdtempDisposable(join(tmpdir(), 'front-')));
  await authority(folder, 'authority');
  await certificate(folder, 'authority', 'front', 'front', 'DNS:*.googleapis.com,DNS:endpoint.example');
  // Node's TypeScript support would add to the memory of a measured program.
  const preload = join(folder, 'preload.mjs');
  await build({ entryPoints: [join(import.meta.dirname, 'loopback-preload.ts')], outfile: preload });

  const rejections: string[] = [];
  const grpc = createGrpcRelay(addresses, async (call) => {
    const grantee = tokens.find(call.headers.authorization);
    const rejection = checkCall(call, grantee, isAllowed);
    // A function asks for the snapshots only to word a warning, so its roles do not allow that.
    if (rejection && call.method !== 'ListSnapshots') rejections.push(`${call.method}: ${rejection.reason}`);
    const target = call.request.task?.httpRequest;
    if (target?.oidcToken) target.oidcToken.audience ||= target.url;
    if (target && toLocalUrl) target.url = toLocalUrl(target.url);
    return rejection ?? (grantee && injectFault?.(call, grantee.account));
  });

  const signer = createTokenSigner(systemClock());
  const stackKeys = (await (await fetch(`${addresses.control}/oidc/jwks`)).json()) as { keys: JsonWebKey[] };
  const keys = formatGoogleKeys([...stackKeys.keys, ...signer.jwks().keys]);
  const serveRest = (url: URL, request: IncomingMessage, response: ServerResponse): void => {
    if (url.origin === MONITORING_ORIGIN) {
      const value = { int64Value: String(readMetric(url.searchParams.get('filter') ?? '')) };
      const points = [{ interval: { endTime: new Date().toISOString() }, value }];
      return void response.end(JSON.stringify({ timeSeries: [{ points }] }));
    }
    // The stack rejects a request for another host.
    request.headers.host = new URL(addresses.control).host;
    forward(request, response, addresses.control + request.url);
  };
  const http = createServer(KEEP_ALIVE, (request, response) => {
    const { method = '', headers } = request;
    const url = new URL(`https://${headers.host}${request.url}`);
    const { href, origin } = url;
    const check = REST_CHECKS[origin];
    if (check) {
      const rejection = check(method, url, tokens.find(headers.authorization), isAllowed);
      if (rejection === undefined) return serveRest(url, request, response);
      rejections.push(`${method} ${url.pathname}: ${rejection.reason}`);
      return sendRejection(response, rejection);
    }
    if (href === KEYS_URL) return void response.writeHead(200, keys.headers).end(keys.body);
    if (origin === ENDPOINT_ORIGIN && endpointUrl)
      return forward(request, response, endpointUrl + request.url);
    rejections.push(`${href}: the URL is unknown`);
    response.writeHead(404).end();
  });

  const [key, cert] = await Promise.all(
    ['key', 'pem'].map((type) => readFile(join(folder, `front.${type}`))),
  );
  const tls = createTlsServer({ key, cert, noDelay: true, ALPNProtocols: ['http/1.1', 'h2'] }, (socket) =>
    (socket.alpnProtocol === 'h2' ? grpc : http).emit('connection', socket),
  );
  const port = await listenOnLoopback(tls, starting);
  const resources = starting.move();
  return {
    rejections,
    signer,
    async addInstance(instance) {
      const metadataPort = await listenOnLoopback(createMetadataServer(instance, tokens, signer), resources);
      return {
        nodeOptions: [`--import=${pathToFileURL(preload).href}`],
        env: {
          FRONT_PORT: String(port),
          GCE_METADATA_HOST: `127.0.0.1:${metadataPort}`,
          NODE_EXTRA_CA_CERTS: join(folder, 'authority.pem'),
        },
      };
    },
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}

function sendRejection(response: ServerResponse, rejection: Rejection): void {
  const code = rejection.code === status.UNAUTHENTICATED ? 401 : 403;
  const error = { code, status: status[rejection.code], message: rejection.reason };
  response.writeHead(code, { 'content-type': 'application/json' }).end(JSON.stringify({ error }));
}

/** Returns the response with which Google publishes its signing keys. */
export function formatGoogleKeys(
  keys: readonly JsonWebKey[],
): Readonly<{ headers: Record<string, string>; body: string }> {
  const toPem = (key: JsonWebKey) =>
    createPublicKey({ key, format: 'jwk' }).export({ type: 'spki', format: 'pem' });
  return {
    headers: { 'content-type': 'application/json', 'cache-control': 'max-age=3600' },
    body: JSON.stringify(Object.fromEntries(keys.map((key) => [key['kid'], toPem(key)]))),
  };
}
