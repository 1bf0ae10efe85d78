/** A command that may act on another target than the user means says so on standard error. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { test } from 'node:test';
import { libraryCommand } from '../../../deploy/src/assets.ts';
import { project } from '../../../emulator/src/commands/dev/fixture.ts';
import { COMPILE_CACHE } from '../support/child-processes.ts';

const CONFIG = `project: my-shop
subscribers:
  billing: { topic: orders, inOrder: true }
`;

test('commands name a surprising target', async (t) => {
  const folder = project(t, CONFIG);
  const dev = await folder.ready(folder.dev());
  const { PUBSUB_EMULATOR_HOST } = dev;
  const errorsOf = (line: string, variables: object = {}): Promise<string> =>
    new Promise((resolve) => {
      const env = { ...COMPILE_CACHE, METADATA_SERVER_DETECTION: 'none', ...variables };
      const args = [libraryCommand(), ...line.split(' ')];
      execFile(process.execPath, args, { cwd: folder.path('.'), env }, (_, _out, err) => resolve(err));
    });

  await t.test('desk names a running dev, except in JSON', async () => {
    assert.match(await errorsOf('desk audit'), /^Using the running dev/);
    assert.equal(await errorsOf('desk audit --json'), '');
  });

  await t.test('publish names the project of dev if it used another', async () => {
    assert.match(await errorsOf('publish orders a', { PUBSUB_EMULATOR_HOST }), /Pass --project my-shop/);
  });

  await t.test('streams skip says where to check first', async () => {
    const errors = await errorsOf('streams skip a 1 --consumer billing --scope consumer', dev);
    assert.match(errors, /"desk streams skip" checks first/);
  });
});
