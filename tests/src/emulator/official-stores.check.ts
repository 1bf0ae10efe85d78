/** Runs the Firestore stores' tests on Google's emulator, so that they do not rest only on our own server. */
import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { findOfficial, startOfficialFirestore } from 'pubsub-guarantees-emulator/official';
import { fullOnly } from '#shared/fixtures/depth.ts';

const cwd = join(import.meta.dirname, '..');
/** Google's emulator never completes a commit above 4 MiB. Firestore accepts 10 MiB, and these tests commit up to 7.2 MB. */
const LARGE_COMMITS = ['payload/firestore.test.ts', 'outbox/large.test.ts'];
const files = globSync('**/*.test.ts', { cwd, exclude: LARGE_COMMITS }).filter((file) =>
  /firestoreServers\(|TEST_FIRESTORE_EMULATOR_HOST/.test(readFileSync(join(cwd, file), 'utf8')),
);
const found = findOfficial({ services: ['firestore'] });
// With NODE_TEST_CONTEXT set, node:test would not start test processes.
const { NODE_TEST_CONTEXT: _, ...env } = process.env;

for (const file of files) {
  test(`${file} passes on Google's emulator`, found.ok ? fullOnly : { skip: found.missing }, async (t) => {
    const emulator = await startOfficialFirestore();
    t.after(() => emulator.close());
    const args = [
      '--conditions=source',
      '--test',
      '--test-reporter=tap',
      "--test-name-pattern=Google's emulator",
      file,
    ];
    const child = spawn(process.execPath, args, {
      cwd,
      env: { ...env, TEST_FIRESTORE_EMULATOR_HOST: emulator.address },
      signal: t.signal,
      timeout: 900_000,
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    const [output, [code]] = await Promise.all([text(child.stdout), once(child, 'close')]);
    assert.equal(code, 0, output);
    assert.match(output, /^ *ok \d+ - .*Google's emulator/m);
    assert.doesNotMatch(output, /# SKIP/);
  });
}
