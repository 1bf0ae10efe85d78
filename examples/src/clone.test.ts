/** Runs the commands that README.md gives for a clone. */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { until } from 'pubsub-guarantees-emulator';
import { DEAD_PROXY } from '../../emulator/src/stack/cli-fixture.ts';
import { blocksRunBy } from './code-blocks.ts';
import { ROOT } from './quotes.ts';

const [installAndDemo = '', installAndTest] = blocksRunBy('README.md', import.meta.url).flatMap((code) =>
  code.trimEnd().split('\n'),
);
const [install, demo] = installAndDemo.split(' && ');

test("CI runs the README's test command", () => {
  assert.deepEqual([install, installAndTest], ['npm ci', 'npm ci && npm test']);
  assert.match(readFileSync(new URL('.ci/run', ROOT), 'utf8'), /^npm ci && npm test \|\| exit$/m);
});

test('the demo command succeeds behind an HTTP proxy', async () => {
  const env = { ...process.env, ...DEAD_PROXY };
  await assert.doesNotReject(promisify(execFile)('sh', ['-c', demo!], { cwd: ROOT, env, timeout: 280_000 }));
});

test('the start command serves Desk', async (t) => {
  const child = spawn('sh', ['-c', 'npm start -- --port-base 0'], { cwd: ROOT, detached: true });
  const closed = once(child, 'close');
  t.after(async () => {
    process.kill(-child.pid!, 'SIGTERM');
    await closed;
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += chunk));
  const address = (): string | undefined => /http:\/\/127\.0\.0\.1:\d+\/desk\//.exec(output)?.[0];
  await until(
    () => address() !== undefined,
    () => `the address of Desk is printed: ${output}`,
  );
  assert.match(await (await fetch(address()!)).text(), /Overview/);
});
