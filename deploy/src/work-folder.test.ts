import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { folder } from '../../emulator/src/stack/cli-fixture.ts';
import { createWorkFolder } from './work-folder.ts';

test('the error for an unwritable work folder names the folder and the remedy', (t) => {
  const path = folder(t);
  // Permissions would not stop root.
  writeFileSync(path('.pubsub-guarantees'), '');
  assert.throws(
    () => createWorkFolder({ path: path('pubsub-guarantees.yaml') }),
    /Cannot write the work folder .*\.pubsub-guarantees \(EEXIST\)\. .*mount only the config file/,
  );
});
