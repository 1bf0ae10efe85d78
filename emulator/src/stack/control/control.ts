/**
 * The control API's HTTP server. It serves the state, clock and fault routes, the services' REST APIs and Desk. It
 * checks first that a request does not come from a foreign web page.
 */
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { type Listening, MAX_BODY_BYTES, readBody, readRestRequest } from '../../edge/http.ts';
import type { RestHandler } from '../../edge/rest.ts';
import type { RestResponse } from '../../edge/rest-error.ts';
import { rejectIfCrossSite } from '../../edge/web-guard.ts';
import type { Pages } from '../desk.ts';

export type ControlServer = Readonly<{ url: string; close(): Promise<void> }>;

/**
 * The maximum size of a state posted to `/load`. Parsing a state takes several times its size on the heap, and Node's
 * default heap limit is 4 GB.
 */
const MAX_STATE_BYTES = 1024 * 1024 * 1024;

const KNOWN_PATHS =
  '/state, /reset, /save, /load, /clock, /faults, /log, /healthz, /oidc/jwks, /v1/projects/…, /v2/projects/…';

/**
 * Starts the control server. Each request goes to `handlers` in order, and then to `getRoutes`, which maps GET paths to their
 * responses. `GET /healthz` returns 200 once the stack is ready. If the port is in use, throws an error that names
 * it.
 */
export async function startControl(
  port: number,
  handlers: readonly RestHandler[],
  getRoutes: Readonly<Record<string, () => unknown>>,
  pages?: Pages,
  { host = '127.0.0.1', ready }: Listening = {},
): Promise<ControlServer> {
  const allGetRoutes: Readonly<Record<string, () => unknown>> = {
    '/healthz': () => ({ status: 'ok' }),
    ...getRoutes,
  };
  const routeRequest = async (request: IncomingMessage, maxBodyBytes: number): Promise<RestResponse> => {
    const restRequest = await readRestRequest(request, maxBodyBytes);
    if ('exceededBytes' in restRequest) {
      const advice = restRequest.exceededBytes < maxBodyBytes ? ' Send it without gzip.' : '';
      return errorResponse(413, `The body is larger than ${restRequest.exceededBytes} bytes.${advice}`);
    }
    const { method, path, query, body } = restRequest;
    if (path === '/healthz') await ready;
    for (const handle of handlers) {
      const result = await handle(method, path, query, body);
      if (result !== undefined) return result;
    }
    const getRoute = Object.hasOwn(allGetRoutes, path) ? allGetRoutes[path] : undefined;
    if (getRoute === undefined) return errorResponse(404, `Unknown path ${path}. Expected: ${KNOWN_PATHS}.`);
    if (method !== 'GET') return errorResponse(405, `${path} does not support ${method}. Expected: GET.`);
    return { status: 200, body: getRoute() };
  };
  const server = createServer((request, response) => {
    if (rejectIfCrossSite(request, response, host)) return;
    const [path = '/'] = (request.url ?? '/').split('?', 1);
    if (pages?.has(path)) return void servePage(pages, request, response);
    routeRequest(request, path === '/load' ? MAX_STATE_BYTES : MAX_BODY_BYTES)
      .catch((error: unknown) => errorResponse(500, error instanceof Error ? error.message : String(error)))
      .then(async ({ status, body }) => {
        response.writeHead(status, { 'content-type': 'application/json' });
        if (body instanceof Readable) await pipeline(body, response);
        else response.end(`${JSON.stringify(body)}\n`);
      })
      // The client has disconnected.
      .catch(() => response.destroy());
  });
  // By default, Node closes an idle connection after 5 s. On a busy machine, that can drop a request that is being sent
  // on it.
  server.keepAliveTimeout = 0;
  await new Promise<void>((resolve, reject) => {
    server.once('error', (error: NodeJS.ErrnoException) =>
      reject(
        error.code === 'EADDRINUSE'
          ? new Error(`port ${port} on ${host} is taken by another process`, { cause: error })
          : error,
      ),
    );
    server.listen(port, host, resolve);
  });
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        server.closeAllConnections();
      }),
  };
}

/** Serves a Desk page. If that fails, responds with the error as plain text for the user to read. */
async function servePage(pages: Pages, request: IncomingMessage, response: ServerResponse): Promise<void> {
  try {
    const body = await readBody(request, MAX_BODY_BYTES);
    if (body === undefined) response.writeHead(413).end(`The body is larger than ${MAX_BODY_BYTES} bytes.\n`);
    else await pages.answer(request, body, response);
  } catch (error) {
    if (response.headersSent) return void response.destroy();
    response.writeHead(500, {
      'content-type': 'text/plain; charset=utf-8',
      'x-content-type-options': 'nosniff',
    });
    response.end(`Desk failed: ${error instanceof Error ? error.message : String(error)}\n`);
  }
}

const errorResponse = (status: number, error: string): RestResponse => ({ status, body: { error } });
