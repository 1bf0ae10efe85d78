import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { environmentOf, startStack } from 'pubsub-guarantees-emulator';
import { libraryCommand } from '../../../emulator/src/assets.ts';
import { project } from '../../../emulator/src/commands/dev/fixture.ts';
import { COMPILE_CACHE } from '../support/child-processes.ts';

test('desk warns of emulator variables on standard error, unless its description names a local stack', async (t) => {
  const stack = await startStack();
  t.after(() => stack.close());
  const description = { version: 1, project: 'demo-project', functions: [] };
  const folder = project(t, '', {
    'deployed.json': JSON.stringify(description),
    'local.json': JSON.stringify({ ...description, localStack: stack.addresses.control }),
  });
  const env = { ...COMPILE_CACHE, ...environmentOf(stack.addresses), METADATA_SERVER_DETECTION: 'none' };
  const audit = (file: string) =>
    promisify(execFile)(
      process.execPath,
      [libraryCommand(), 'desk', 'audit', '--json', '--config', folder.path(file)],
      { env },
    );

  const [deployed, local] = await Promise.all([audit('deployed.json'), audit('local.json')]);
  assert.deepEqual(deployed.stderr.match(/(?<=^warning: )\w+/gm), [
    'FIRESTORE_EMULATOR_HOST',
    'PUBSUB_EMULATOR_HOST',
  ]);
  assert.doesNotMatch(local.stderr, /EMULATOR_HOST/);
  assert.deepEqual(JSON.parse(deployed.stdout), JSON.parse(local.stdout));
});
