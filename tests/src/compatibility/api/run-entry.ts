/**
 * A child process that runs a program's entry file once per command line and reports how far each run got. Only the
 * entry is evaluated again, so a run takes milliseconds. A run ends before it can connect or listen.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { registerHooks } from 'node:module';
import { Server, Socket } from 'node:net';
import { setImmediate } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';

export type Run = Readonly<{ args: readonly string[]; env: Readonly<Record<string, string>> }>;
export type Request = Readonly<{ entry: string; isCommand: boolean; runs: readonly Run[]; output: string }>;
export type Outcome = Readonly<{ status: number; error: string; variables: readonly string[] }>;

const CLIENTS = /^(@google-cloud\/|@grpc\/|google-|pg$|mongodb$|ioredis$)/;

const { entry, isCommand, runs, output } = JSON.parse(readFileSync(0, 'utf8')) as Request;
const entryUrl = pathToFileURL(entry).href;
const exit = process.exit.bind(process);
let end = (_status: number): void => {};
let error = '';

if (isCommand) {
  registerHooks({
    resolve(specifier, context, nextResolve) {
      // Ends the run successfully when the command imports a database or Google client, because it has accepted its
      // arguments by then.
      if (CLIENTS.test(specifier)) {
        end(0);
        throw new Error('This probe does not load clients.');
      }
      const resolved = nextResolve(specifier, context);
      // Passes the run's query string to the files that the `bin` script imports, so that the real entry file is
      // evaluated again too.
      const [parent, query] = context.parentURL?.split('?') ?? [];
      return parent === entryUrl && resolved.url.startsWith('file:')
        ? { ...resolved, url: `${resolved.url}?${query}` }
        : resolved;
    },
  });
}

function endRun<Self>(this: Self): Self {
  end(0);
  return this;
}
Socket.prototype.connect = endRun;
Server.prototype.listen = endRun;
process.exit = (status) => {
  end(Number(status ?? 0));
  throw new Error('The program has exited.');
};
process.on('uncaughtException', () => end(1));
process.stderr.write = (text) => {
  error ||= String(text).trim();
  return true;
};

/**
 * Records each environment variable that the product reads by name. Ignores reads by dependencies and by code that
 * copies the environment.
 */
function watched(env: Run['env'], variables: Set<string>): NodeJS.ProcessEnv {
  let copied: string | symbol | undefined;
  return new Proxy<NodeJS.ProcessEnv>(env, {
    getOwnPropertyDescriptor(target, name) {
      copied = name;
      return Reflect.getOwnPropertyDescriptor(target, name);
    },
    get(target, name) {
      const caller = new Error('read').stack?.split('\n')[2] ?? '';
      if (name !== copied && /\.ts\b/.test(caller) && !caller.includes('/node_modules/'))
        variables.add(String(name));
      copied = undefined;
      return target[String(name)];
    },
  });
}

const outcomes: Outcome[] = [];
for (const [index, { args, env }] of runs.entries()) {
  const variables = new Set<string>();
  const { promise, resolve } = Promise.withResolvers<number>();
  [end, error] = [resolve, ''];
  process.exitCode = 0;
  process.argv = [process.execPath, entry, ...args];
  process.env = watched(env, variables);
  import(`${entryUrl}?run=${index}`).then(
    () => resolve(Number(process.exitCode)),
    (thrown: unknown) => {
      error ||= String(thrown);
      resolve(1);
    },
  );
  const status = await promise;
  // Lets the program unwind, so that its exit does not end the next run.
  await setImmediate();
  outcomes.push({ status, error, variables: [...variables] });
}
writeFileSync(output, JSON.stringify(outcomes));
exit(0);
