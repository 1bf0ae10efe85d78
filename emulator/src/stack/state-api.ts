/** The control API's state routes: `GET /state`, `POST /reset`, `GET /save` and `POST /load`. */
import { Readable } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { RestAnswer } from '../edge/rest-error.ts';
import type { RestHandler } from '../edge/rest.ts';
import { toUtf8 } from '../input/index.js';
import { parseLargeJson } from '../large-json.ts';
import { runInTurns } from '../steps.ts';
import { UnsupportedError } from './services.ts';
import type { Stack } from './stack-types.ts';

export type StatePorts = Pick<Stack, 'state' | 'saveAsText' | 'load' | 'reset'>;

const METHODS: Readonly<Record<string, 'GET' | 'POST'>> = {
  '/state': 'GET',
  '/reset': 'POST',
  '/save': 'GET',
  '/load': 'POST',
};

/** Loads and resets run in the order in which their bodies arrived: a reset would otherwise overtake a long parse. */
export function stateApi(stack: StatePorts): RestHandler {
  let last: Promise<RestAnswer | undefined> = Promise.resolve(undefined);
  return (method, path, _, body) => {
    const answer = () => answerState(stack, method, path, body);
    if (METHODS[path] !== 'POST') return answer();
    last = last.then(answer);
    return last;
  };
}

/** Handles a state route. Returns undefined for any other path, and never rejects. */
async function answerState(
  stack: StatePorts,
  method: string,
  path: string,
  body: Buffer,
): Promise<RestAnswer | undefined> {
  const wanted = Object.hasOwn(METHODS, path) ? METHODS[path] : undefined;
  if (wanted === undefined) return undefined;
  if (method !== wanted) return refusal(405, `${path} does not support ${method}. Expected: ${wanted}.`);
  try {
    switch (path) {
      case '/state':
        return { status: 200, body: stack.state() };
      case '/save':
        return { status: 200, body: Readable.from(inTurns(stack.saveAsText())) };
      case '/reset':
        await stack.reset();
        return { status: 200, body: {} };
      default:
        await stack.load(await parsed(body));
        return { status: 200, body: {} };
    }
  } catch (error) {
    const text = error instanceof Error ? error.message : String(error);
    if (error instanceof UnsupportedError) return refusal(501, text);
    return refusal(path === '/load' ? 400 : 503, text);
  }
}

/** Yields to the event loop between chunks, so that the servers stay responsive however fast the client reads. */
async function* inTurns(pieces: Iterable<string>): AsyncGenerator<string> {
  for (const piece of pieces) yield await nextTurn(piece);
}

async function parsed(body: Buffer): Promise<unknown> {
  const utf8 = toUtf8(body, 'the body');
  try {
    return await runInTurns(parseLargeJson(utf8));
  } catch (error) {
    throw new Error(`The body is not valid JSON: ${error instanceof Error ? error.message : String(error)}`);
  }
}

const refusal = (status: number, error: string): RestAnswer => ({ status, body: { error } });
