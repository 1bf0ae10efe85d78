/**
 * Starts packaged processes for tests as their platforms do, each with its own environment. The test must close them.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { freePort, until } from 'pubsub-guarantees-emulator';

export type Started = Readonly<{
  url: string;
  /** Posts to the process, and returns the response's status and text. */
  post(
    path: string,
    body: string,
    headers?: Readonly<Record<string, string>>,
  ): Promise<Readonly<{ status: number; text: string }>>;
  /** Sends the signal, and resolves with the process's exit code and output. */
  signal(name: NodeJS.Signals): Promise<Readonly<{ code: number | null; written: string }>>;
  output(): string;
  pid: number;
  close(): Promise<void>;
}>;

export type StartOptions = Readonly<{
  folder: string;
  env: Readonly<Record<string, string>>;
  /** The function's entry point. Omit it for the republisher. */
  target?: string;
  /** Options that precede Node's other arguments. */
  nodeOptions?: readonly string[];
}>;

/** Rejects with the process's output if it does not start listening. */
export async function started({ folder, env, target, nodeOptions = [] }: StartOptions): Promise<Started> {
  const port = await freePort();
  const url = `http://127.0.0.1:${port}`;
  const program =
    target === undefined
      ? [join(folder, 'index.js')]
      : [frameworkOf(folder), `--target=${target}`, `--source=${folder}`, '--signature-type=http'];
  // A process may look only for a test's own metadata server.
  const detection = env['GCE_METADATA_HOST'] ? {} : { METADATA_SERVER_DETECTION: 'none' };
  const child = spawn(process.execPath, [...nodeOptions, ...program], {
    env: { ...detection, ...env, PORT: String(port) },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let written = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => (written += text));
  }
  const close = (): Promise<void> => ended(child);
  const exited = once(child, 'close') as Promise<[code: number | null]>;
  // Use a new connection, because on a busy machine an idle connection might be closed when the test reuses it.
  const isUp = (): Promise<boolean> =>
    fetch(`${url}/health`, { headers: { connection: 'close' } }).then(
      (response) => response.arrayBuffer().then(() => true),
      () => false,
    );
  try {
    await until(async () => {
      if (child.exitCode === null && child.signalCode === null) return await isUp();
      throw new Error(`it ended with ${child.exitCode ?? child.signalCode}`);
    }, 'it listens');
  } catch (cause) {
    await close();
    throw new Error(`${target ?? 'the republisher'} does not listen: ${written}`, { cause });
  }
  return {
    url,
    async post(path, body, headers = { 'content-type': 'application/json' }) {
      const response = await fetch(`${url}${path}`, { method: 'POST', body, headers });
      return { status: response.status, text: await response.text() };
    },
    async signal(name) {
      child.kill(name);
      const [code] = await exited;
      return { code, written };
    },
    output: () => written,
    pid: child.pid ?? 0,
    close,
  };
}

/** Returns the path of the Functions Framework that the folder resolves. */
function frameworkOf(folder: string): string {
  const require = createRequire(join(folder, 'index.js'));
  return join(dirname(require.resolve('@google-cloud/functions-framework')), 'main.js');
}

async function ended(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const gone = once(child, 'exit');
  child.kill('SIGKILL');
  await gone;
}
