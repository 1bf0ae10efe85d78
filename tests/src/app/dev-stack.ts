/** Runs `pubsub-guarantees dev` in a temporary folder, and starts test programs that connect to it. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseEnv } from 'node:util';
import { until } from 'pubsub-guarantees-emulator';
import { NODE, type Program, startProgram } from '../support/child-processes.ts';

const CLI = join(import.meta.dirname, '../../../shared/src/cli.ts');

export type DevStack = Readonly<{
  environment: Readonly<Record<string, string | undefined>>;
  /** Starts a TypeScript file with the stack's variables. `close` kills it if it is still running. */
  run(file: string, ...args: readonly string[]): Program;
  /** Moves the clock and returns the new time. */
  advance(by: string): Promise<number>;
  close(): Promise<void>;
}>;

export async function startDev(config: string, variables: NodeJS.ProcessEnv = {}): Promise<DevStack> {
  const folder = await mkdtemp(join(tmpdir(), 'app-'));
  await writeFile(join(folder, 'pubsub-guarantees.yaml'), config);
  const dev = startProgram([...NODE, CLI, 'dev', '--port-base', '0'], {
    cwd: folder,
    env: { ...process.env, ...variables },
  });
  const file = join(folder, '.pubsub-guarantees/dev.env');
  await until(() => existsSync(file) || dev.child.exitCode !== null, dev.stderr, 50);
  assert.equal(dev.child.exitCode, null, dev.stderr());
  const environment = parseEnv(await readFile(file, 'utf8'));
  const control = environment['LOCAL_STACK_CONTROL'];
  const programs: Program[] = [];
  return {
    environment,
    run(...args) {
      const program = startProgram([...NODE, ...args], {
        cwd: folder,
        env: { ...process.env, ...environment },
      });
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
