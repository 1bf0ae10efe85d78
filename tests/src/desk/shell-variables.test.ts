import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { environmentOf, startStack } from 'pubsub-guarantees-emulator';
import { libraryCommand } from '../../../deploy/src/assets.ts';
import { project } from '../../../emulator/src/commands/dev/fixture.ts';
import { COMPILE_CACHE } from '../support/child-processes.ts';
import { descriptionOf, healthyWorld } from './google-responses.ts';

test("a desk command for a deployment rejects the shell's emulators, database and prefix", async (t) => {
  const stack = await startStack();
  t.after(() => stack.close());
  const deployed = descriptionOf(healthyWorld());
  const folder = project(t, 'project: demo-project', {
    'guarantees.json': deployed,
    'local.json': JSON.stringify({ ...JSON.parse(deployed), localStack: stack.addresses.control }),
  });
  const emulators = environmentOf(stack.addresses);
  const { FIRESTORE_EMULATOR_HOST, PUBSUB_EMULATOR_HOST } = emulators;
  const desk = (line: string, variables: object) =>
    promisify(execFile)(process.execPath, [libraryCommand(), 'desk', ...line.split(' ')], {
      cwd: folder.path('.'),
      env: { ...COMPILE_CACHE, METADATA_SERVER_DETECTION: 'none', ...variables },
    });

  for (const [line, variables, stderr] of [
    ['audit --config guarantees.json', emulators, /emulator variables: FIRESTORE_EMULATOR_HOST, PUBSUB_/],
    ['audit', { FIRESTORE_EMULATOR_HOST, PUBSUB_EMULATOR_HOST }, /guarantees\.json selects a deployment/],
    ['audit --config pubsub-guarantees.yaml', emulators, /yaml selects a deployment/],
    ['windows', { FIRESTORE_DATABASE: 'app' }, /FIRESTORE_DATABASE is app, but the deployment uses/],
    ['windows', { COLLECTION_PREFIX: 'app' }, /COLLECTION_PREFIX is app, but the deployment uses/],
  ] as const)
    await t.test(`desk ${line} exits with 2 and prints ${stderr}`, () =>
      assert.rejects(desk(line, variables), { code: 2, stdout: '', stderr }),
    );

  await t.test('desk windows reads no server, so it accepts emulator variables', async () => {
    assert.match((await desk('windows', { PUBSUB_EMULATOR_HOST })).stdout, /deduplication retention/);
  });

  await t.test("a local stack uses the shell's emulators, and ignores its prefix", async () => {
    const variables = { ...emulators, COLLECTION_PREFIX: 'not/valid' };
    assert.match((await desk('audit --config local.json', variables)).stdout, /No changes recorded/);
  });
});
