/** The control API's state routes: `GET /state`, `POST /reset`, `GET /save` and `POST /load`. */
import { Readable } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { RestResponse } from '../../edge/rest-error.ts';
import type { RestHandler } from '../../edge/rest.ts';
import { bodyToUtf8 } from '../../edge/json-body.ts';
import { parseLargeJson } from '../../json/large-json.ts';
import { runInTurns } from '../../collections/steps.ts';
import { UnsupportedError } from '../../services.ts';
import type { Stack } from '../stack-types.ts';

export type StatePorts = Pick<Stack, 'state' | 'saveAsText' | 'load' | 'reset'>;

const HTTP_METHOD_BY_PATH: Readonly<Record<string, 'GET' | 'POST'>> = {
  '/state': 'GET',
  '/reset': 'POST',
  '/save': 'GET',
  '/load': 'POST',
};

/**
 * Creates the handler for the state routes. Loads and resets run one at a time in arrival order. Otherwise a reset
 * could finish while an earlier load is still parsing its body.
 */
export function stateApi(stack: StatePorts): RestHandler {
  let requestQueue: Promise<RestResponse | undefined> = Promise.resolve(undefined);
  return (method, path, _, body) => {
    const handleRequest = () => handleStateRequest(stack, method, path, body);
    if (HTTP_METHOD_BY_PATH[path] !== 'POST') return handleRequest();
    requestQueue = requestQueue.then(handleRequest);
    return requestQueue;
  };
}

/** Handles a state route. Returns undefined for any other path, and never rejects. */
async function handleStateRequest(
  stack: StatePorts,
  method: string,
  path: string,
  body: Buffer,
): Promise<RestResponse | undefined> {
  const expectedMethod = Object.hasOwn(HTTP_METHOD_BY_PATH, path) ? HTTP_METHOD_BY_PATH[path] : undefined;
  if (expectedMethod === undefined) return undefined;
  if (method !== expectedMethod)
    return errorResponse(405, `${path} does not support ${method}. Expected: ${expectedMethod}.`);
  try {
    switch (path) {
      case '/state':
        return { status: 200, body: stack.state() };
      case '/save':
        return { status: 200, body: Readable.from(yieldBetweenChunks(stack.saveAsText())) };
      case '/reset':
        await stack.reset();
        return { status: 200, body: {} };
      default:
        await stack.load(await parseBody(body));
        return { status: 200, body: {} };
    }
  } catch (error) {
    const text = error instanceof Error ? error.message : String(error);
    if (error instanceof UnsupportedError) return errorResponse(501, text);
    return errorResponse(path === '/load' ? 400 : 503, text);
  }
}

/** Yields to the event loop between chunks, so that the servers stay responsive however fast the client reads. */
async function* yieldBetweenChunks(chunks: Iterable<string>): AsyncGenerator<string> {
  for (const chunk of chunks) yield await nextTurn(chunk);
}

async function parseBody(body: Buffer): Promise<unknown> {
  const utf8Body = bodyToUtf8(body);
  try {
    return await runInTurns(parseLargeJson(utf8Body));
  } catch (error) {
    throw new Error(`The body is not valid JSON: ${error instanceof Error ? error.message : String(error)}`);
  }
}

const errorResponse = (status: number, error: string): RestResponse => ({ status, body: { error } });
