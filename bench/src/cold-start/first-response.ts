/**
 * Measures a server process from its start to its first response. It reports wall-clock time and CPU time, which is
 * less sensitive to other load on the machine.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { request } from 'node:http';
import { setTimeout as wait } from 'node:timers/promises';
import { freePort } from 'pubsub-guarantees-emulator';

export type Server = Readonly<{
  /** The arguments for `node`. The port is passed in the PORT environment variable. */
  args: readonly string[];
  env: Readonly<Record<string, string>>;
  first: Readonly<{ path: string; headers: Readonly<Record<string, string>>; body: Buffer }>;
}>;

/** `cpuMs` has a resolution of 10 ms, and is NaN if /proc is unavailable. */
export type Start = Readonly<{ wallMs: number; cpuMs: number }>;

const LIMIT_MS = 60_000;
const POLL_MS = 3;
/** A /proc clock tick is 10 ms on every Linux that Node supports. */
const TICK_MS = 10;

export async function firstAnswer({ args, env, first }: Server): Promise<Start> {
  const port = await freePort();
  const begun = performance.now();
  const child = spawn(process.execPath, [...args], {
    env: { ...env, PORT: String(port) },
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  let complaint = '';
  child.stderr?.setEncoding('utf8').on('data', (text: string) => (complaint += text));
  try {
    for (;;) {
      const status = await post(port, first).catch(() => undefined);
      if (status !== undefined) {
        const wallMs = performance.now() - begun;
        if (status >= 300) throw new Error(`the first request was answered ${status}: ${complaint}`);
        return { wallMs, cpuMs: await cpuMs(child) };
      }
      if (child.exitCode !== null) throw new Error(`it ended before it answered: ${complaint}`);
      if (performance.now() - begun > LIMIT_MS) throw new Error(`no answer within ${LIMIT_MS} ms`);
      await wait(POLL_MS);
    }
  } finally {
    if (child.exitCode === null && child.signalCode === null) {
      const gone = once(child, 'exit');
      child.kill('SIGKILL');
      await gone;
    }
  }
}

function post(port: number, { path, headers, body }: Server['first']): Promise<number> {
  return new Promise((resolve, reject) => {
    const sent = request(
      { host: '127.0.0.1', port, path, method: 'POST', headers, agent: false },
      (response) => {
        response.resume().once('end', () => resolve(response.statusCode ?? 0));
      },
    );
    sent.once('error', reject);
    sent.end(body);
  });
}

/** Returns the CPU time of all the process's threads with a resolution of 10 ms, or NaN if /proc is unavailable. */
export async function cpuMs({ pid }: Pick<ChildProcess, 'pid'>): Promise<number> {
  try {
    const stat = await readFile(`/proc/${pid}/stat`, 'utf8');
    // Reads fields 14 and 15. Counting starts after the process name, which may contain spaces.
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    return (Number(fields[11]) + Number(fields[12])) * TICK_MS;
  } catch {
    return Number.NaN;
  }
}
