/**
 * Serves Desk on the control port. Desk's package is loaded on the first request, so it costs nothing until then. Its
 * pages use read-only views, and its actions go through the control API.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { RestResponse } from '../edge/rest-error.ts';
import { closers } from '../lifecycle/closers.ts';
import type { LoggedLine } from './log-buffer.ts';
import type { Looks } from './inspectors.ts';
import type { Stack } from './stack-types.ts';

export type DeskPorts = Pick<Stack, 'state' | 'clock' | 'faults' | 'reset'> &
  Readonly<{
    looks: Looks;
    /** Returns the latest 1,000 log lines, newest first. */
    log(): readonly LoggedLine[];
    /** Adds a line to the log. */
    write(line: string): void;
    /** Returns the environment variables that point a program at this stack. */
    environment(): Readonly<Record<string, string>>;
    /** Registers a function that the stack awaits before it stops its servers. */
    onClose(close: () => Promise<void>): void;
    /** Sends a POST to the control API, as an external client would. */
    post(path: string, body: object): Promise<RestResponse>;
  }>;

export type Desk = (request: Request) => Promise<Response>;
export type OpenDesk = (ports: DeskPorts) => Desk;

/** The HTML pages served on the control address. */
export type Pages = Readonly<{
  has(path: string): boolean;
  answer(request: IncomingMessage, body: Buffer, response: ServerResponse): Promise<void>;
}>;

/** `loadDesk` is called on the first request, and is only called again if it failed. */
export function deskPages(loadDesk: () => Promise<OpenDesk>, ports: DeskPorts): Pages {
  let deskPromise: Promise<Desk> | undefined;
  const getDesk = (): Promise<Desk> => {
    deskPromise ??= loadDesk().then(
      (openDesk) => openDesk(ports),
      (error: unknown) => {
        deskPromise = undefined;
        throw error;
      },
    );
    return deskPromise;
  };
  return {
    has: (path) => path === '/' || path === '/desk' || path.startsWith('/desk/'),
    async answer(request, body, response) {
      const deskResponse = await (await getDesk())(toFetchRequest(request, body));
      const bytes = Buffer.from(await deskResponse.arrayBuffer());
      response.writeHead(deskResponse.status, Object.fromEntries(deskResponse.headers)).end(bytes);
    },
  };
}

/** Like `deskPages`. `reopen` closes Desk, and the next request opens it with the stack's current description. */
export function reopenableDeskPages(
  loadDesk: () => Promise<OpenDesk>,
  ports: DeskPorts,
): Pages & Readonly<{ reopen(): Promise<void> }> {
  const closeFunctions: (() => Promise<void>)[] = [];
  const onClose = (close: () => Promise<void>): void => {
    // The stack and `reopen` both close the resource, but only the first call has an effect.
    const resource = closers();
    resource.add(close);
    closeFunctions.push(resource.close);
    ports.onClose(resource.close);
  };
  const createPages = (): Pages => deskPages(loadDesk, { ...ports, onClose });
  let pages = createPages();
  return {
    has: pages.has,
    answer: (...request) => pages.answer(...request),
    async reopen() {
      pages = createPages();
      for (const close of closeFunctions.splice(0).toReversed()) await close();
    },
  };
}

function toFetchRequest({ method = 'GET', url = '/', headers }: IncomingMessage, body: Buffer): Request {
  const headerEntries = Object.entries(headers).flatMap(([name, value]) =>
    typeof value === 'string' ? [[name, value] as const] : [],
  );
  const hasBody = method !== 'GET' && method !== 'HEAD';
  return new Request(new URL(url, 'http://127.0.0.1'), {
    method,
    headers: Object.fromEntries(headerEntries),
    ...(hasBody && { body: new Uint8Array(body) }),
  });
}
