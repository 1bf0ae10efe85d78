/**
 * Serves the stand-in APIs (`apis.ts`) on loopback, and provides the environment that points the real gcloud at them.
 * The server is also gcloud's proxy and metadata server, so a request to any other host ends here and is recorded.
 */
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, utimes, writeFile } from 'node:fs/promises';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { JsonObject } from '../module.ts';
import { type Call, failure, handle, newProject, PROJECT, type Reply, type Resources } from './apis.ts';

const APIS =
  'appengine cloudbuild cloudfunctions cloudresourcemanager cloudscheduler cloudtasks eventarc firestore iam monitoring pubsub run serviceusage storage'.split(
    ' ',
  );

/** Test options that skip a test if gcloud is not installed. */
export const needsGcloud = {
  skip: spawnSync('bash', ['-c', 'command -v gcloud']).status !== 0 && 'gcloud is not on the path',
};

export type GoogleApis = Readonly<{
  resources: Resources;
  /** Requests for a host that is not one of the stand-in APIs. */
  strays: readonly string[];
  environment: Readonly<Record<string, string>>;
  close(): Promise<void>;
}>;

/** A JSON body, or the size of an uploaded file: gcloud compares it with the local file. */
function parseBody(type: string, content: string): JsonObject {
  if (type.startsWith('multipart/')) {
    const file = /binary\n\n(.*)\n--=+\d+=+--\n$/s.exec(content)?.[1] ?? '';
    return { size: String(Buffer.byteLength(file)) };
  }
  return type.includes('json') && content !== '' ? (JSON.parse(content) as JsonObject) : {};
}

/** `intercept` can replace the reply to a call, to inject a fault. */
export async function googleApis(intercept?: (call: Call) => Reply | undefined): Promise<GoogleApis> {
  const resources = newProject();
  const strays: string[] = [];
  const reply = async (request: IncomingMessage): Promise<Reply> => {
    const url = new URL(request.url ?? '', `http://${request.headers.host}`);
    // gcloud puts the region before Cloud Run's host name.
    const api = /(\w+)\.localhost$/.exec(url.hostname)?.[1];
    const content = await text(request);
    if (api === undefined) {
      strays.push(url.href);
      return failure(400, 'INVALID_ARGUMENT', 'Not a stand-in API.');
    }
    const call = {
      api,
      method: request.method ?? '',
      path: decodeURIComponent(url.pathname).replace(/^.*?\/v\d\w*\//, ''),
      query: url.searchParams,
      body: parseBody(request.headers['content-type'] ?? '', content),
      origin: url.origin,
    };
    return intercept?.(call) ?? handle(resources, call);
  };
  const server = createServer((request, response) => {
    void reply(request)
      .catch((error: unknown) => failure(400, 'INTERNAL', String(error)))
      .then(([status, body]) =>
        response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body)),
      );
  });
  server.on('connect', (request, socket) => {
    // gcloud's older HTTP client tunnels plain HTTP too.
    if (/\.localhost:\d+$/.test(request.url ?? '')) {
      socket.write('HTTP/1.1 200 OK\r\n\r\n');
      server.emit('connection', socket);
      return;
    }
    strays.push(request.url ?? '');
    socket.end('HTTP/1.1 403 Forbidden\r\n\r\n');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const address = `127.0.0.1:${port}`;
  const settings = await mkdtemp(join(tmpdir(), 'gcloud-settings-'));
  // Some commands probe the metadata server despite check_gce_metadata, unless this cached result is still fresh.
  const tomorrow = new Date(Date.now() + 86_400_000);
  await writeFile(join(settings, 'gce'), 'False');
  await utimes(join(settings, 'gce'), tomorrow, tomorrow);
  const all = (names: string, value: string) => names.split(' ').map((name) => [name, value] as const);
  return {
    resources,
    strays,
    environment: {
      ...Object.fromEntries([
        ...APIS.map(
          (api) =>
            [
              `CLOUDSDK_API_ENDPOINT_OVERRIDES_${api.toUpperCase()}`,
              `http://${api}.localhost:${port}/${api === 'storage' ? 'storage/v1/' : ''}`,
            ] as const,
        ),
        ...all('http_proxy https_proxy HTTP_PROXY HTTPS_PROXY grpc_proxy', `http://${address}`),
        ...all('GCE_METADATA_ROOT GCE_METADATA_HOST GCE_METADATA_IP', address),
        ...all('HOME CLOUDSDK_CONFIG', settings),
      ]),
      CLOUDSDK_AUTH_ACCESS_TOKEN: 'made-up-token',
      CLOUDSDK_CORE_PROJECT: PROJECT,
      CLOUDSDK_CORE_CHECK_GCE_METADATA: 'false',
      CLOUDSDK_CORE_DISABLE_USAGE_REPORTING: 'true',
      CLOUDSDK_COMPONENT_MANAGER_DISABLE_UPDATE_CHECK: 'true',
      CLOUDSDK_SURVEY_DISABLE_PROMPTS: 'true',
    },
    async close() {
      server.closeAllConnections();
      await once(server.close(), 'close');
      await rm(settings, { recursive: true });
    },
  };
}
