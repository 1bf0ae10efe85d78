/** Tests how a real process ends after SIGTERM and SIGINT, with and without other signal listeners. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { until } from 'pubsub-guarantees-emulator';

/** Starts the program, sends it the signal, and waits until it prints another line. */
async function signalled(t: TestContext, signal: NodeJS.Signals, ...parts: readonly string[]) {
  const program = join(import.meta.dirname, 'signals-program.ts');
  const child = spawn(process.execPath, [program, ...parts], { stdio: ['ignore', 'pipe', 'inherit'] });
  t.after(() => child.kill('SIGKILL'));
  let output = '';
  child.stdout.setEncoding('utf8').on('data', (text: string) => (output += text));
  // Treats exit code 143 as SIGTERM. On a slow machine, the library's fallback exit can happen before signal-exit's
  // listener runs.
  const ended = once(child, 'close').then(
    ([code, by]) => (code === 143 ? 'SIGTERM' : (by ?? code)) as unknown,
  );
  await until(() => output === 'ready\n');
  child.kill(signal);
  await until(() => output !== 'ready\n');
  const result = async () => [await ended, ...output.split('\n').slice(1, -1)];
  return { child, result };
}

for (const version of ['signal-exit-3', 'signal-exit-4']) {
  test(`SIGTERM shuts down gracefully in a process that also uses the ${version} package`, async (t) => {
    const { child, result } = await signalled(t, 'SIGTERM', version);
    child.kill('SIGUSR2');
    assert.deepEqual(await result(), ['SIGTERM', 'draining', 'drained']);
  });
}

test('SIGTERM ends the process after two copies of the library have drained', async (t) => {
  const { child, result } = await signalled(t, 'SIGTERM', 'second-copy');
  child.kill('SIGUSR2');
  assert.deepEqual(await result(), ['SIGTERM', 'draining', 'draining', 'drained', 'drained']);
});

test('SIGINT drains the process and ignores a second SIGINT in the same tick', async (t) => {
  const { child, result } = await signalled(t, 'SIGINT', 'forwarded');
  child.kill('SIGUSR2');
  assert.deepEqual(await result(), ['SIGINT', 'draining', 'drained']);
});

test('a second SIGINT during a graceful shutdown ends the process immediately', async (t) => {
  const { child, result } = await signalled(t, 'SIGINT');
  await until(() => !child.kill('SIGINT'), 'the process to end', 100);
  assert.deepEqual(await result(), ['SIGINT', 'draining']);
});

test('SIGINT does not start a graceful shutdown if the program has its own SIGINT listener', async (t) => {
  const { child, result } = await signalled(t, 'SIGINT', 'own-sigint');
  child.kill('SIGKILL');
  assert.deepEqual(await result(), ['SIGKILL', 'own']);
});

test("the process shuts down gracefully if the program's own listener raises SIGINT again", async (t) => {
  const { child, result } = await signalled(t, 'SIGINT', 'raises-again');
  child.kill('SIGUSR2');
  assert.deepEqual(await result(), ['SIGINT', 'draining', 'drained']);
});
