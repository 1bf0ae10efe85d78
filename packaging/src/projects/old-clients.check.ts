/**
 * Tests that the packed library installs and type-checks with older client libraries. `npm test -- --job oldest` tests
 * its runtime behavior with them.
 */
import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { startFirestore, systemClock } from 'pubsub-guarantees-emulator';
import { OLDEST, toSpecs } from '../clients/versions.ts';
import { installProject, run } from './project.ts';

const TSC = 'node_modules/typescript/bin/tsc';

test('the library installs and type-checks with the oldest supported clients', async (t) => {
  const folder = await installProject(t, 'old-clients', { packages: toSpecs(OLDEST) });
  if (folder === undefined) return;
  rmSync(join(folder, 'src/admin.ts'));
  await run(folder, process.execPath, [TSC]);
});

test('the library accepts the Firestore client of firebase-admin 13 if another version is also installed', async (t) => {
  const packages = ['firebase-admin@13.10.0', '@google-cloud/firestore@9.4.1'];
  const folder = await installProject(t, 'old-clients', { packages });
  if (folder === undefined) return;
  const server = await startFirestore({ clock: systemClock() });
  t.after(() => server.close());
  const output = await run(folder, process.execPath, ['src/admin.ts'], {
    FIRESTORE_EMULATOR_HOST: server.address,
  });
  assert.equal(output, 'two copies\nclaimed\ninProgress\n');
  rmSync(join(folder, 'src/clients.ts'));
  await run(folder, process.execPath, [TSC]);
});
