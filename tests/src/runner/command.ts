/** Runs a job's shell command as a test, so that it is scheduled, timed and counted like a test file. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { test } from 'node:test';

const [command = ''] = process.argv.slice(2);
// With NODE_TEST_CONTEXT set, node:test would not start test processes.
const { NODE_TEST_CONTEXT: _, ...env } = process.env;

void test(command, async ({ signal }) => {
  // Standard output carries this process's test events, so the command writes to standard error.
  const child = spawn(command, { shell: true, env, signal, stdio: ['ignore', 2, 2] });
  const [code, killedBy] = await once(child, 'exit');
  assert.equal(code, 0, `The command ended with ${code ?? killedBy}.`);
});
