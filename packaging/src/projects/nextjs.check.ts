/**
 * Tests a standalone Next.js build under `pubsub-guarantees dev`. The Next.js config needs no special setting for this
 * library.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { cpSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { test } from 'node:test';
import { until } from 'pubsub-guarantees-emulator';
import { startProgram } from '../npm/program.ts';
import { env, installProject, run, temporaryFolder } from './project.ts';

const COMMAND = 'node_modules/.bin/pubsub-guarantees';
const NO_TELEMETRY = { NEXT_TELEMETRY_DISABLED: '1' };

/** Finds a free port. Passing port 0 would not work, because a standalone Next.js server treats it as 3000. */
async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  await once(server.close(), 'close');
  return port;
}

test('Next.js: a standalone build handles a duplicate once and a delayed message later', async (t) => {
  const folder = await installProject(t, 'nextjs', { emulator: true });
  if (folder === undefined) return;
  await run(folder, 'npm', ['run', 'build'], NO_TELEMETRY);
  // Copy the build out of the project, so that the server cannot load missing packages from the project's node_modules.
  const deployed = temporaryFolder('standalone');
  cpSync(join(folder, '.next/standalone'), deployed, { recursive: true, verbatimSymlinks: true });
  const port = await freePort();
  const dev = startProgram(
    t,
    [COMMAND, 'dev', '--port-base', '0', '--', 'node', join(deployed, 'server.js')],
    {
      cwd: folder,
      env: { ...env, ...NO_TELEMETRY, HOSTNAME: '127.0.0.1', PORT: String(port) },
    },
  );
  const output = (): string => `${dev.lines.join('\n')}\n${dev.errors()}`;
  const waitFor = (text: string): Promise<unknown> =>
    until(() => output().includes(text) || (dev.hasEnded() && assert.fail(output())), output);
  const remind = async (reminder: object): Promise<void> => {
    const request = { method: 'POST', headers: { connection: 'close' }, body: JSON.stringify(reminder) };
    assert.equal((await fetch(`http://127.0.0.1:${port}/reminders`, request)).status, 202, output());
  };

  try {
    await waitFor('Ready in');
    await remind({ id: 'a' });
    await waitFor('reminded a');
    await remind({ id: 'a' });
    await remind({ id: 'b', delay: '5s' });
    await waitFor('reminded b');
  } finally {
    await dev.stop();
  }
  assert.deepEqual(
    dev.lines.filter((line) => line.startsWith('reminded')),
    ['reminded a now', 'reminded b later'],
  );
});
