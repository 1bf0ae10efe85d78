/**
 * `npm test -- --job polyglot` runs Google's unmodified Python and Go clients against the local stack. A language's
 * test is skipped if the language is not installed, and fails if the client libraries cannot be downloaded.
 */
import { spawn, spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, test, type TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { startStack } from '../../../../emulator/src/stack/stack.ts';
import type { Stack } from '../../../../emulator/src/stack/stack-types.ts';

const PROGRAMS = fileURLToPath(new URL('../../../../emulator/polyglot', import.meta.url));
const CACHE = fileURLToPath(new URL('../../../../node_modules/.cache/pubsub-guarantees', import.meta.url));
/** The first build of the Go clients takes minutes. */
const LIMIT_MS = 600_000;

// Each language gets its own stack, because its checks advance the stack's clock.
let stack: Stack;
beforeEach(async () => {
  stack = await startStack();
});
afterEach(() => stack?.close());

void test('Google’s Python clients work against the local stack', { timeout: LIMIT_MS }, async (t) => {
  const python = join(CACHE, 'python/bin/python');
  if (!existsSync(python)) return t.skip('needs python3 with venv, and npm test -- --job polyglot');
  await run(t, python, [join(PROGRAMS, 'python/check.py')]);
});

void test('Google’s Go clients work against the local stack', { timeout: LIMIT_MS }, async (t) => {
  if (!answers('go', 'version')) return t.skip('go is not installed');
  const program = join(CACHE, 'polyglot-go');
  // Google's clients compile faster without optimization and debug information.
  const flags = ['-gcflags=all=-N -l -dwarf=false', '-ldflags=-w'];
  await run(t, 'go', ['build', ...flags, '-o', program, '.'], join(PROGRAMS, 'go'));
  await run(t, program, []);
});

function answers(command: string, ...args: readonly string[]): boolean {
  return spawnSync(command, args, { stdio: 'ignore', timeout: 30_000 }).status === 0;
}

/** Rejects with the program's output if its exit code is not 0. */
async function run(t: TestContext, command: string, args: readonly string[], cwd = PROGRAMS): Promise<void> {
  const { pubsub, firestore, tasks, control } = stack.addresses;
  const child = spawn(command, args, {
    cwd,
    signal: t.signal,
    stdio: ['ignore', 'pipe', 'pipe'],
    env: {
      ...process.env,
      // The Go compiler is faster if it collects garbage less often.
      GOGC: '800',
      PUBSUB_EMULATOR_HOST: pubsub,
      FIRESTORE_EMULATOR_HOST: firestore,
      CLOUD_TASKS_EMULATOR_HOST: tasks,
      LOCAL_STACK_CONTROL: control,
    },
  });
  let said = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => (said += text));
  }
  const code = await new Promise((resolve, reject) => child.once('error', reject).once('close', resolve));
  if (code !== 0) throw new Error(`${command} ended with ${String(code)}:\n${said}`);
  for (const line of said.split('\n')) if (line.startsWith('ok ')) t.diagnostic(line);
}
