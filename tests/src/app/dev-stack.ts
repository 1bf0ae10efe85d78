/** Runs `pubsub-guarantees dev` in a temporary folder, and starts test programs that connect to it. */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseEnv } from 'node:util';
import { until } from 'pubsub-guarantees-emulator';

const CLI = join(import.meta.dirname, '../../../shared/src/cli.ts');

type Program = Readonly<{
  child: ChildProcess;
  /** The lines of standard output so far. */
  lines(): readonly string[];
  stderr(): string;
  /** Resolves with the exit code or the signal. */
  ended: Promise<number | string>;
}>;

export type DevStack = Readonly<{
  environment: Readonly<Record<string, string | undefined>>;
  /** Starts a TypeScript file with the stack's variables. `close` kills it if it is still running. */
  run(file: string, ...args: readonly string[]): Program;
  /** Moves the clock and returns the new time. */
  advance(by: string): Promise<number>;
  close(): Promise<void>;
}>;

function startProgram(args: readonly string[], cwd: string, env: NodeJS.ProcessEnv): Program {
  const child = spawn(process.execPath, ['--conditions=source', ...args], { cwd, env });
  const output = { stdout: '', stderr: '' };
  for (const stream of ['stdout', 'stderr'] as const) {
    child[stream].setEncoding('utf8').on('data', (text: string) => (output[stream] += text));
  }
  return {
    child,
    lines: () => output.stdout.split('\n').slice(0, -1),
    stderr: () => output.stderr,
    ended: once(child, 'close').then(([code, signal]) => (code ?? signal) as number | string),
  };
}

export async function startDev(config: string, variables: NodeJS.ProcessEnv = {}): Promise<DevStack> {
  const folder = await mkdtemp(join(tmpdir(), 'app-'));
  await writeFile(join(folder, 'pubsub-guarantees.yaml'), config);
  const dev = startProgram([CLI, 'dev', '--port-base', '0'], folder, { ...process.env, ...variables });
  const file = join(folder, '.pubsub-guarantees/dev.env');
  await until(() => existsSync(file) || dev.child.exitCode !== null, dev.stderr, 50);
  assert.equal(dev.child.exitCode, null, dev.stderr());
  const environment = parseEnv(await readFile(file, 'utf8'));
  const control = environment['LOCAL_STACK_CONTROL'];
  const programs: Program[] = [];
  return {
    environment,
    run(...args) {
      const program = startProgram(args, folder, { ...process.env, ...environment });
      programs.push(program);
      return program;
    },
    async advance(by) {
      const moved = await fetch(`${control}/clock/advance`, { method: 'POST', body: JSON.stringify({ by }) });
      assert.ok(moved.ok, await moved.text());
      return ((await (await fetch(`${control}/clock`)).json()) as { nowMs: number }).nowMs;
    },
    async close() {
      for (const { child } of programs) child.kill('SIGKILL');
      dev.child.kill('SIGTERM');
      await Promise.all([dev, ...programs].map(({ ended }) => ended));
      await rm(folder, { recursive: true });
    },
  };
}
