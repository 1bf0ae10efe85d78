/** Helpers for CLI tests. The CLI runs in its own process, which is always killed when the test ends. */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { assertFree } from '../edge/grpc-server.ts';
import { reservePort } from '../free-ports.ts';
import { until } from '../until.ts';
import { isPortListening } from './child.ts';

export const CLI = fileURLToPath(new URL('../cli.ts', import.meta.url));

/** A shell whose HTTP proxy is a closed port, so that every call through the proxy fails. */
export const DEAD_PROXY = { https_proxy: 'http://127.0.0.1:1', no_proxy: 'localhost' } as const;

export type Run = Readonly<{
  process: ChildProcess;
  out: () => string;
  err: () => string;
  ended: Promise<number | null>;
}>;

export function run(t: TestContext, args: readonly string[], env: NodeJS.ProcessEnv = {}): Run {
  const started = spawn(process.execPath, ['--conditions=source', CLI, ...args], {
    stdio: ['ignore', 'pipe', 'pipe'],
    // Inherit the environment, so that the runs can share Node's compile cache.
    env: { ...process.env, ...env },
  });
  let out = '';
  let err = '';
  started.stdout.setEncoding('utf8').on('data', (text: string) => (out += text));
  started.stderr.setEncoding('utf8').on('data', (text: string) => (err += text));
  const ended = once(started, 'close').then(([code]) => code as number | null);
  t.after(() => started.kill('SIGKILL'));
  return { process: started, out: () => out, err: () => err, ended };
}

/** Waits until the stack is ready and returns the addresses that `--json` prints. */
export async function ready<Addresses>({ process: started, out, err }: Run): Promise<Addresses> {
  await until(
    () => {
      assert.equal(started.exitCode, null, err());
      return out().includes('\n');
    },
    () => `the command is ready; standard error: ${err()}`,
  );
  assert.match(out(), /^\{.*\}\n$/, `one line of JSON; standard error: ${err()}`);
  return JSON.parse(out()) as Addresses;
}

const FIRST_BASE = 12_000;
const BASES = 800;

/**
 * Finds ten consecutive free ports and returns the first. The ports are below the ranges that the OS and `freePorts`
 * use, and the first is reserved with `reservePort`.
 */
export async function freeBase(): Promise<number> {
  for (let attempt = 0; attempt < BASES; attempt += 1) {
    const base = FIRST_BASE + 10 * Math.floor(Math.random() * BASES);
    if ((await reservePort(base)) === undefined) continue;
    const ports = Array.from({ length: 10 }, (_, index) => base + index);
    const free = await Promise.allSettled(ports.map(assertFree));
    if (free.every(({ status }) => status === 'fulfilled')) return base;
  }
  throw new Error('no ten free ports in a row');
}

/** Returns the port of every `host:port` and URL in the addresses. */
export function portsIn(addresses: object): readonly number[] {
  return Object.values(addresses).flatMap((value: unknown) => {
    if (typeof value === 'object' && value !== null) return portsIn(value);
    const [, port] = /:(\d+)$/.exec(String(value)) ?? [];
    return port === undefined ? [] : [Number(port)];
  });
}

/** Waits until all the ports are free. Rejects after two minutes. */
export async function allFree(ports: readonly number[]): Promise<void> {
  let open: readonly number[] = ports;
  await until(
    async () => {
      const answers = await Promise.all(ports.map((port) => isPortListening(port)));
      open = ports.filter((_, index) => answers[index]);
      return open.length === 0;
    },
    () => `every port is free again, and not ${open.join(', ')}`,
  );
}

/**
 * Creates a temporary folder that is deleted when the test ends. Returns a function that resolves a file name in it.
 */
export function folder(t: TestContext): (name: string) => string {
  const path = mkdtempSync(join(tmpdir(), 'emulator-'));
  // The signal aborts after the test's hooks, which stop the processes that write here. As the first hook, a failed
  // deletion would make node:test skip the other hooks and leave those processes running.
  t.signal.addEventListener('abort', () => rmSync(path, { recursive: true, force: true, maxRetries: 5 }));
  return (name) => join(path, name);
}
