/** Sends requests to the local stack of a checkout, to find which routes it serves. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { binFile, EMULATOR, ENVIRONMENT } from './checkout.ts';

type Addresses = Readonly<{
  functions: Readonly<Record<string, string>>;
  republisher: string;
  control: string;
}>;
type Reply = Readonly<{ status: number; body: string }>;

async function send(method: string, origin: string, path: string): Promise<Reply> {
  const response = await fetch(origin + path, {
    method,
    headers: { origin, 'sec-fetch-site': 'same-origin', 'content-type': 'application/json' },
    // The body is malformed, so that a route rejects it instead of starting work.
    ...(method === 'POST' && { body: '!' }),
    redirect: 'manual',
    signal: AbortSignal.timeout(60_000),
  });
  return { status: response.status, body: await response.text() };
}

const fieldsOf = (value: unknown, prefix = ''): string[] =>
  typeof value === 'object' && value !== null && !Array.isArray(value)
    ? Object.entries(value).flatMap(([name, inner]) => [
        prefix + name,
        ...fieldsOf(inner, `${prefix}${name}.`),
      ])
    : [];

async function probeRoute(addresses: Addresses, route: string): Promise<string[]> {
  const [server = '', method = '', path = ''] = route.split(' ');
  const isFunction = server !== 'republisher' && server !== 'control';
  const origin = isFunction ? addresses.functions[server] : addresses[server];
  if (origin === undefined) return [];
  const [reply, unknown] = [await send(method, origin, path), await send(method, origin, `${path}-unknown`)];
  // The route does not exist if it responds like an unknown path. For a function, the bodies must match too, because a
  // function treats every unknown path as a push request.
  if (reply.status === unknown.status && (!isFunction || reply.body === unknown.body)) return [];
  const fields = path === '/sweep' ? fieldsOf(JSON.parse(reply.body)) : [];
  return [`route ${route}`, ...fields.map((field) => `field ${server} ${path} ${field}`)];
}

/** Yields `route SERVER METHOD PATH` for each route that is served, and `field …` for the response of `/sweep`. */
export async function probeRoutes(root: string, routes: readonly string[]): Promise<string[]> {
  const flags = ['--toolkit', '--port-base', '0', '--json', '--quiet'];
  const stack = spawn(process.execPath, ['--conditions=source', binFile(root, EMULATOR), ...flags], {
    env: ENVIRONMENT,
    stdio: ['ignore', 'pipe', 'inherit'],
    timeout: 180_000,
  });
  const exited = once(stack, 'exit');
  try {
    const ready = await createInterface(stack.stdout)[Symbol.asyncIterator]().next();
    if (ready.done) throw new Error(`The local stack of ${root} did not start.`);
    const addresses = JSON.parse(ready.value) as Addresses;
    const entries: string[] = [];
    for (const route of routes) entries.push(...(await probeRoute(addresses, route)));
    return entries;
  } finally {
    stack.kill();
    await exited;
  }
}
