/** Tests a standalone build of examples/projects/nextjs, which pulls. `shapes.check.ts` runs the project as a service. */
import assert from 'node:assert/strict';
import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { freePort } from 'pubsub-guarantees-emulator';
import { postDuringShutdown } from '../in-flight.ts';
import { type Program, startProgram } from '../npm/program.ts';
import { CLI, whileRunning } from './dev.ts';
import { env, installProject, run, temporaryFolder } from './project.ts';

/** Sends a reminder twice and a delayed reminder once, and then stops `dev` during a request that publishes. */
async function expectReminders(dev: Program, origin: string): Promise<void> {
  const waitFor = (text: string): Promise<unknown> =>
    whileRunning(dev, () => dev.lines.some((line) => line.includes(text)));
  const remind = async (reminder: object): Promise<void> => {
    const request = { method: 'POST', headers: { connection: 'close' }, body: JSON.stringify(reminder) };
    assert.equal((await fetch(`${origin}/reminders`, request)).status, 202, dev.errors());
  };
  let stopped: Promise<unknown> | undefined;
  try {
    await waitFor('Ready in');
    await remind({ id: 'a' });
    await waitFor('reminded a');
    await remind({ id: 'a' });
    await remind({ id: 'b', delay: '5s' });
    await waitFor('reminded b');
    const { status } = await postDuringShutdown(
      `${origin}/reminders`,
      { id: 'c' },
      () => (stopped = dev.stop()),
    );
    assert.equal(status, 202, dev.errors());
  } finally {
    await (stopped ?? dev.stop());
  }
  assert.deepEqual(dev.lines.join('\n').match(/reminded .*/g), ['reminded a now', 'reminded b later']);
}

test('a standalone Next.js build deduplicates, delays, and finishes a publishing request after SIGTERM', async (t) => {
  const folder = await installProject(t, 'nextjs', { emulator: true });
  if (folder === undefined) return;
  writeFileSync(join(folder, 'next.config.js'), "export default { output: 'standalone' };");
  await run(folder, 'npm', ['run', 'build']);
  // Copy the build out of the project, so that the server cannot load missing packages from its node_modules.
  const deployed = temporaryFolder('standalone');
  cpSync(join(folder, '.next/standalone'), deployed, { recursive: true, verbatimSymlinks: true });
  // A standalone server treats port 0 as 3000.
  const port = await freePort();
  const dev = startProgram(t, [CLI, 'dev', '--port-base', '0', '--', 'node', join(deployed, 'server.js')], {
    cwd: folder,
    env: { ...env, HOSTNAME: '127.0.0.1', PORT: String(port) },
  });
  await expectReminders(dev, `http://127.0.0.1:${port}`);
});
