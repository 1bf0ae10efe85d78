/** Sends Desk's REST reads through the HTTP proxy that its gRPC clients use. `fetch` ignores the proxy variables. */
import { storeUnavailable, textOf } from '../core/errors.ts';
import { propertyOf } from '../core/format-value.ts';
import type { Environment } from '../environment/index.ts';

/** The rules of http_proxy.ts in grpc-js, which ignores upper-case variables and supports no wildcards. */
export function findGrpcProxy(hostname: string, environment: Environment): URL | undefined {
  const { grpc_proxy, https_proxy, http_proxy, no_grpc_proxy, no_proxy } = environment;
  const exemptions = no_grpc_proxy || no_proxy;
  if (exemptions && exemptions.split(',').some((suffix) => hostname.endsWith(suffix))) return undefined;
  const address = grpc_proxy || https_proxy || http_proxy || '';
  const proxy = URL.canParse(address) ? new URL(address) : undefined;
  return proxy?.protocol === 'http:' ? proxy : undefined;
}

/**
 * Like `fetch`, for a read from a Google API. A proxy may allow only some hosts on a machine that also reaches Google
 * directly, so a request that fails there is repeated without it. Never use this for a write.
 */
export async function readThroughProxy(url: string, request: RequestInit): Promise<Response> {
  const { hostname } = new URL(url);
  // gRPC reads the variables of the process, whichever environment Desk was given.
  const proxy = findGrpcProxy(hostname, process.env);
  if (proxy === undefined) return fetch(url, request);
  // With an older Pub/Sub client, this is a second copy of the package.
  const { googleAuthLibrary } = await import('google-gax');
  let problem: string;
  try {
    const { data, ok, status } = await googleAuthLibrary.gaxios.request<unknown>({
      ...request,
      url,
      proxy: proxy.href,
      responseType: 'json',
      validateStatus: () => true,
    });
    // A proxy's own response must not pass for a result, a missing permission or a missing resource.
    const isFromGoogle = ok
      ? typeof data === 'object'
      : propertyOf(propertyOf(data, 'error'), 'code') === status;
    if (isFromGoogle) return Response.json(data, { status });
    problem = `HTTP ${status}`;
  } catch (error) {
    // Keeps only the message, because the error holds the request's headers and the proxy's password.
    problem = (error as Error).message;
  }
  const failure = `Could not reach ${hostname} through the proxy ${proxy.host} (${problem})`;
  if (request.signal?.aborted)
    throw storeUnavailable(`${failure}. To bypass the proxy, add .googleapis.com to no_proxy.`);
  return fetch(url, request).catch((error: unknown) => {
    throw storeUnavailable(`${failure} or directly (${textOf(error)}).`);
  });
}
