/** Tests the stored description through `deploy`, with Google's provider and fake Google APIs. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { parseDescription } from 'pubsub-guarantees/src/desk/core/description.ts';
import { fullOnly } from 'pubsub-guarantees/src/fixtures/depth.ts';
import { assertCallsDescribed } from '../google/described-calls.ts';
import { googleApis, needsProvider } from '../google/server.ts';
import { userProject } from './without-readers.ts';

const CONFIG = `project: demo-project
region: europe-west1
alerts: false
database: { name: shop, existing: true, prefix: billing }
functions: { mover: { kind: delay, from: orders, to: due } }
subscribers: { billing: { topic: orders, once: true, later: false } }
republisher: { platform: cloud-run }
`;
const DATABASE = 'projects/demo-project/databases/shop';
const READER = new URL('../../../../shared/src/cli/stored-description.ts', import.meta.url);
const PROGRAM = `import { readStoredDescription } from ${JSON.stringify(READER)};
console.log(JSON.stringify(await readStoredDescription('staging.yaml')));`;
const skip = fullOnly.skip || needsProvider.skip;

test('a second clone reads the description until the deployment is destroyed', { skip }, async (t) => {
  const apis = await googleApis();
  const project = await userProject(apis.environment, { sleep: '#!/bin/sh\n' });
  const clone = await userProject({});
  t.after(async () => Promise.all([project.close(), clone.close(), apis.close()]));
  apis.resources.set(`firestore/${DATABASE}`, {
    name: DATABASE,
    type: 'FIRESTORE_NATIVE',
    locationId: 'europe-west1',
  });
  writeFileSync(join(clone.folder, 'staging.yaml'), CONFIG);
  const args = ['--conditions=source', '--input-type=module', '-e', PROGRAM];
  const read = async () =>
    promisify(execFile)(process.execPath, args, { env: apis.environment, cwd: clone.folder });

  const { output } = await project.deploy(CONFIG, { yes: true });
  assert.match(output, /desk doctor --config pubsub-guarantees\.yaml/);
  const file = join(project.folder, '.pubsub-guarantees/deploy/pubsub-guarantees/guarantees.json');
  const description = parseDescription(readFileSync(file, 'utf8'));
  assert.equal(description.alerts, false);
  assert.equal((await read()).stdout.trim(), JSON.stringify(description));

  const destroyed = await project.deploy(CONFIG, { destroy: true, input: 'demo-project\n' });
  assert.ok(destroyed.code === 0 && apis.resources.has(`firestore/${DATABASE}`), destroyed.output);
  await assert.rejects(read(), /No description is stored at .*billing-deployment/);
  assertCallsDescribed(apis.calls.filter(({ path }) => path.includes('/documents/')));
  assert.deepEqual(apis.strays, []);
});
