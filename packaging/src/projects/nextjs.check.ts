/**
 * Tests examples/projects/nextjs as a service under plain `dev`, and as a standalone build that pulls. The Next.js config
 * needs no special setting for this library.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { test } from 'node:test';
import { type Program, startProgram } from '../npm/program.ts';
import { CLI, serviceOrigin, whileRunning } from './dev.ts';
import { env, installProject, run, temporaryFolder } from './project.ts';

const NO_TELEMETRY = { NEXT_TELEMETRY_DISABLED: '1' };

/** Finds a free port. Passing port 0 would not work, because a standalone Next.js server treats it as 3000. */
async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  await once(server.close(), 'close');
  return port;
}

/** Sends a reminder twice and a delayed reminder once, and then stops `dev`. */
async function expectReminders(dev: Program, origin: () => string | Promise<string>): Promise<void> {
  const waitFor = (text: string): Promise<unknown> =>
    whileRunning(dev, () => dev.lines.some((line) => line.includes(text)));
  const remind = async (reminder: object): Promise<void> => {
    const request = { method: 'POST', headers: { connection: 'close' }, body: JSON.stringify(reminder) };
    assert.equal((await fetch(`${await origin()}/reminders`, request)).status, 202, dev.errors());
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
  assert.deepEqual(dev.lines.join('\n').match(/reminded .*/g), ['reminded a now', 'reminded b later']);
}

test('Next.js handles a duplicate once and a delayed message later', async (t) => {
  const folder = await installProject(t, 'nextjs', { emulator: true });
  if (folder === undefined) return;
  // A standalone build also contains the ordinary build, so both tests share it.
  writeFileSync(join(folder, 'next.config.js'), "export default { output: 'standalone' };");
  await run(folder, 'npm', ['run', 'build'], NO_TELEMETRY);
  rmSync(join(folder, 'next.config.js'));
  const devArguments = [CLI, 'dev', '--port-base', '0'];

  await t.test('with "next start" as a service, which receives pushes', async (each) => {
    const config = join(folder, 'pubsub-guarantees.yaml');
    writeFileSync(config, readFileSync(config, 'utf8').replace('next start', 'next start -H 127.0.0.1'));
    const dev = startProgram(each, devArguments, { cwd: folder, env: { ...env, ...NO_TELEMETRY } });
    await expectReminders(dev, () => serviceOrigin(folder, 'web'));
  });

  await t.test('as a standalone build, which pulls', async (each) => {
    // Copy the build out of the project, so that the server cannot load missing packages from its node_modules.
    const deployed = temporaryFolder('standalone');
    cpSync(join(folder, '.next/standalone'), deployed, { recursive: true, verbatimSymlinks: true });
    const port = await freePort();
    const dev = startProgram(each, [...devArguments, '--', 'node', join(deployed, 'server.js')], {
      cwd: folder,
      env: { ...env, ...NO_TELEMETRY, HOSTNAME: '127.0.0.1', PORT: String(port) },
    });
    await expectReminders(dev, () => `http://127.0.0.1:${port}`);
  });
});
