/**
 * Serves the fake Google APIs (`apis.ts`) on loopback, for the real gcloud and Google's real Terraform provider. It
 * also acts as their proxy and metadata server, so a request to any other host is blocked and recorded.
 */
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import type { JsonObject } from '../module.ts';
import { APIS, createCloud, handle } from './apis.ts';
import { emptyStoreReply } from './backlogs.ts';
import { type Call, failure, invalid, objectOf, type Reply } from './call.ts';
import type { Options, Resources } from './cloud.ts';
import { createEnvironment } from './environment.ts';
import { parseUpload } from './storage.ts';

// The Terraform provider always requests the user info and the default project, and works if both requests fail. The
// server rejects them, but does not record them as unexpected requests in `strays`.
const USER_INFO_HOST = 'openidconnect.googleapis.com:443';
const DEFAULT_PROJECT_PATH = '/computeMetadata/v1/project/project-id';

const isOnPath = (program: string): boolean => spawnSync('sh', ['-c', `command -v ${program}`]).status === 0;

/** Test options that skip a test if gcloud is not installed. */
export const needsGcloud = { skip: !isOnPath('gcloud') && 'gcloud is not on the path' };

/** Test options that skip a test without Terraform or Google's provider. */
export const needsProvider = {
  skip:
    !(isOnPath('terraform') && process.env['TERRAFORM_PLUGINS']) &&
    "needs terraform, and Google's provider in TERRAFORM_PLUGINS (see terraform/README.md)",
};

export type GoogleApis = Readonly<{
  resources: Resources;
  /** Every call with its API version and the status of its reply, in order. */
  calls: readonly (Call & Readonly<{ version: string; status: number }>)[];
  /** Requests for a host that is not one of the fake APIs. */
  strays: readonly string[];
  environment: Readonly<Record<string, string>>;
  close(): Promise<void>;
}>;

function parseBody(type: string, content: Buffer): Pick<Call, 'body' | 'upload'> {
  if (type.startsWith('multipart/')) return parseUpload(type, content);
  const hasJson = type.includes('json') && content.length > 0;
  return { body: hasJson ? objectOf(JSON.parse(String(content)) as JsonObject) : {} };
}

/** Returns undefined if the request is not for one of the fake APIs. */
async function readCall(request: IncomingMessage, url: URL, address: string): Promise<Call | undefined> {
  const content = await buffer(request);
  const path = decodeURIComponent(url.pathname);
  // gcloud puts the API name in the host name (after the region, for Cloud Run). The Terraform provider puts it in the
  // URL path.
  const [, api = ''] =
    (url.host === address ? /^(?:\/upload)?\/(\w+)\//.exec(path) : /(\w+)\.localhost$/.exec(url.hostname)) ??
    [];
  if (!Object.hasOwn(APIS, api)) return undefined;
  return {
    api,
    method: request.method ?? '',
    // Strips the API version from the path. It can appear twice, because some of the provider's clients append it to an
    // endpoint that already has a version.
    path: path.replace(/^.*?\/v\d\w*\/(v\d\w*\/)?/, ''),
    query: url.searchParams,
    ...parseBody(request.headers['content-type'] ?? '', content),
    origin: url.origin,
  };
}

/** `intercept` can replace the reply to a call, to inject a fault. */
export async function googleApis(
  intercept?: (call: Call) => Reply | undefined,
  options: Options = {},
): Promise<GoogleApis> {
  const cloud = createCloud(options);
  const calls: GoogleApis['calls'][number][] = [];
  const strays: string[] = [];
  // No timeouts: the provider does not retry a write to a connection that the server has just closed.
  const server = createServer({ keepAliveTimeout: 0, headersTimeout: 0, requestTimeout: 0 });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const address = `127.0.0.1:${port}`;

  const reply = async (request: IncomingMessage): Promise<Reply> => {
    const url = new URL(request.url ?? '', `http://${request.headers.host}`);
    const call = await readCall(request, url, address);
    if (call === undefined) {
      if (url.pathname !== DEFAULT_PROJECT_PATH) strays.push(url.href);
      return invalid('Not a stand-in API.');
    }
    const result = intercept?.(call) ?? emptyStoreReply(call) ?? handle(cloud, call);
    const [, version = ''] = /\/(?:v\d\w*\/)?(v\d\w*)\//.exec(url.pathname) ?? [];
    calls.push({ ...call, version, status: result[0] });
    return result;
  };
  server.on('request', (request, response) => {
    void reply(request)
      // Returns 400, because clients would retry a 500 for minutes.
      .catch((error: unknown) => failure(400, 'INTERNAL', String(error)))
      .then(([status, body]) =>
        response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body)),
      );
  });
  server.on('connect', ({ url: host = '' }, socket) => {
    socket.on('error', () => {});
    // Accepts CONNECT requests for the fake APIs, because gaxios and gcloud's older HTTP client use a proxy tunnel even
    // for plain HTTP.
    if (host === address || /\.localhost:\d+$/.test(host)) {
      socket.write('HTTP/1.1 200 OK\r\n\r\n');
      server.emit('connection', socket);
      return;
    }
    if (host !== USER_INFO_HOST) strays.push(host);
    socket.end('HTTP/1.1 403 Forbidden\r\n\r\n');
  });

  const home = await mkdtemp(join(tmpdir(), 'google-settings-'));
  return {
    resources: cloud.resources,
    calls,
    strays,
    environment: await createEnvironment(port, home),
    async close() {
      server.closeAllConnections();
      await once(server.close(), 'close');
      await rm(home, { recursive: true });
    },
  };
}
