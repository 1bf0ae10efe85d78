/** Works around two cases in which Google's library stays without credentials after the metadata server recovers. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { ClientRequest } from 'node:http';

const REQUEST_CHANNEL = 'http.client.request.start';
const TOKEN_PATH = /^\/computeMetadata\/v1\/instance\/service-accounts\/[^/]+\/(?:token|identity)(?:\?|$)/;
const TOKEN_TIMEOUT_MS = 30_000;

/** It affects every Google client of the process, so call it only in a program that the toolkit deploys. */
export function tolerateMetadataOutages(env: NodeJS.ProcessEnv = process.env): void {
  // The library does not recognize App Engine, and its older versions do not recognize a worker pool. It then probes
  // the server once, and caches a failure forever. A credentials file still takes precedence.
  if (env['GAE_INSTANCE'] || env['CLOUD_RUN_WORKER_POOL'])
    env['METADATA_SERVER_DETECTION'] ||= 'assume-present';
  // A process can create several apps.
  unsubscribe(REQUEST_CHANNEL, limitTokenRequest);
  subscribe(REQUEST_CHANNEL, limitTokenRequest);
}

/** On Cloud Run, a token request has no timeout, and all later calls of its client wait for that same request. */
function limitTokenRequest(event: unknown): void {
  const { request } = event as Readonly<{ request: ClientRequest }>;
  if (!TOKEN_PATH.test(request.path)) return;
  const timer = setTimeout(() => {
    // Without a listener, the error would end the process.
    if (request.listenerCount('error') === 0) return;
    request.destroy(new Error(`The metadata server returned no token within ${TOKEN_TIMEOUT_MS} ms.`));
  }, TOKEN_TIMEOUT_MS).unref();
  request.once('close', () => clearTimeout(timer));
}
