/**
 * Preloaded in every process that the toolkit starts, to adapt deployed code to a laptop. The process listens only on
 * loopback, rejects requests from web pages and exits with the stack. It reads the stack's time before each request,
 * and uses Node's compile cache.
 *
 * The process reports how many requests it is still handling, because a reset must wait for them even if the sender has
 * disconnected. It never closes an idle connection, because that could fail a delivery, and the retry would not run
 * while the stack's clock is frozen.
 */
import { subscribe } from 'node:diagnostics_channel';
import { type IncomingMessage, Server as HttpServer, type ServerResponse } from 'node:http';
import { enableCompileCache, flushCompileCache, registerHooks } from 'node:module';
import { Server } from 'node:net';
import { rejectIfCrossSite } from '../edge/web-guard.ts';
import { createDateConstructor, programClock, readStackTime } from './program-clock.ts';

/**
 * The delay between listening and writing the compile cache to disk. All modules are loaded by then. Writing the cache
 * at exit is not enough, because the process may be killed.
 */
const FLUSH_DELAY_MS = 1_000;

enableCompileCache();

/** How often this process reports to the stack that it is still loading. */
const REPORT_INTERVAL_MS = 200;
let lastProgressReportMs = 0;
const loadingHooks = registerHooks({
  resolve(specifier, context, next) {
    if (performance.now() - lastProgressReportMs > REPORT_INTERVAL_MS) {
      lastProgressReportMs = performance.now();
      process.send?.('loading');
    }
    return next(specifier, context);
  },
});

const originalListen = Reflect.get(Server.prototype, 'listen') as (...args: unknown[]) => unknown;

Reflect.set(Server.prototype, 'listen', function onLoopback(this: Server, ...args: unknown[]): unknown {
  const [port, host] = args;
  const isPort = typeof port === 'number' || (typeof port === 'string' && /^\d+$/.test(port));
  setTimeout(flushCompileCache, FLUSH_DELAY_MS).unref();
  loadingHooks.deregister();
  // Disable the keep-alive timeout (5 s by default in Node), so that an idle connection stays open until the stack
  // closes it.
  if (this instanceof HttpServer) this.keepAliveTimeout = 0;
  const loopbackArgs =
    isPort && typeof host !== 'string' ? [Number(port), '127.0.0.1', ...args.slice(1)] : args;
  return Reflect.apply(originalListen, this, loopbackArgs);
});

// Reject requests from web pages, which could otherwise deliver messages or start sweeps. A browser can reach this
// process's ports as easily as the control API.
const originalEmit = Reflect.get(HttpServer.prototype, 'emit') as (...args: unknown[]) => boolean;

Reflect.set(
  HttpServer.prototype,
  'emit',
  function onlyOurs(this: HttpServer, event: unknown, ...args: unknown[]): boolean {
    const isRequest = event === 'request' || event === 'checkContinue' || event === 'checkExpectation';
    if (!isRequest) return Reflect.apply(originalEmit, this, [event, ...args]);
    const [request, response] = args as [IncomingMessage, ServerResponse];
    if (rejectIfCrossSite(request, response)) return true;
    void handleAfterClockSync(request, response, () => Reflect.apply(originalEmit, this, [event, ...args]));
    return true;
  },
);

const { LOCAL_STACK_CONTROL: controlUrl } = process.env;
const machineNow = Date.now;
const clock =
  controlUrl === undefined
    ? undefined
    : programClock(
        () => readStackTime(controlUrl),
        () => performance.now(),
      );
if (clock !== undefined) globalThis.Date = createDateConstructor(() => clock.now() ?? machineNow());

/**
 * Runs the handler after syncing with the stack's clock. If the sync fails, responds with 503 so that the sender
 * retries.
 */
async function handleAfterClockSync(
  request: IncomingMessage,
  response: ServerResponse,
  runHandler: () => void,
): Promise<void> {
  try {
    await clock?.sync();
  } catch (error) {
    process.stderr.write(`Could not read the local stack's clock: ${String(error)}\n`);
    response.writeHead(503, { 'content-type': 'application/json' });
    response.end(JSON.stringify({ error: 'try again' }));
    return;
  }
  // If the sender has disconnected in the meantime, a handler that starts reading now would wait forever.
  if (request.destroyed) response.end();
  else runHandler();
}

const openResponses = new Set<ServerResponse>();

subscribe('http.server.request.start', (message) => {
  const { response } = message as Readonly<{ response: ServerResponse }>;
  const originalEnd = Reflect.get(response, 'end') as (...args: unknown[]) => unknown;
  openResponses.add(response);
  // Wrap `response.end` to detect that the handler has finished. The response's event for that does not fire if the
  // sender has disconnected.
  Reflect.set(response, 'end', (...args: unknown[]): unknown => {
    openResponses.delete(response);
    return Reflect.apply(originalEnd, response, args);
  });
});

process.on('message', (message) => {
  if (message === 'inFlight') process.send?.(openResponses.size);
});
process.on('disconnect', () => process.exit(0));
process.channel?.unref();
