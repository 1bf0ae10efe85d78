/** Tests that a dry run with credentials has the exit code of a real run. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { WITH_APIS } from '../gcloud-project/failure-points.ts';
import { withFakeGcloud } from '../gcloud-project/user-project.ts';

const DRY_RUN = { with: 'gcloud', dryRun: true } as const;
const CONFIG = `alerts: false
stores: { postgres: { secret: database-url, migrate: false } }
functions: { once: { kind: dedup, from: raw, to: clean, store: postgres } }
subscriptions: { invoices: { topic: clean } }
`;

test('a dry run of a file without a project fails only if there are credentials', async (t) => {
  const [project] = await withFakeGcloud(t);
  const { code, output } = await project.deploy(CONFIG, DRY_RUN);
  assert.match(output, /Plan for an EMPTY project.*does not set `project`/s);
  assert.equal(code, 1);
  assert.equal((await project.deploy(CONFIG, DRY_RUN, { CLOUDSDK_AUTH_ACCESS_TOKEN: '' })).code, 0);
});

test("a dry run fails if the gcloud script's own checks would fail, and changes nothing", async (t) => {
  const [project, list, state] = await withFakeGcloud(t);
  const config = `project: demo-project\nregion: europe-west1\n${CONFIG}`;
  const dryRun = async (expectedCode: number): Promise<string> => {
    const resources = list();
    const { code, output } = await project.deploy(config, DRY_RUN);
    assert.equal(code, expectedCode, output);
    assert.equal(list(), resources);
    return output;
  };
  // The checks need the APIs, which a dry run must not enable.
  await dryRun(0);
  for (const name of [...WITH_APIS, 'api secretmanager']) writeFileSync(join(state, name), '0');
  assert.match(await dryRun(1), /The secret database-url does not exist/);
  writeFileSync(join(state, 'secret database-url'), '');
  await dryRun(0);
});
