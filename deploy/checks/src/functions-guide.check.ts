/** Runs the dry runs of the guide to the functions as a user without Google credentials. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { symlinkSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { folder } from '../../../emulator/src/stack/cli-fixture.ts';
import { blocksRunBy, codeBlocks } from '../../../examples/src/code-blocks.ts';
import { googleApis, needsProvider } from './google/server.ts';

const PAGE = 'docs/start/functions.md';
const [dryRuns = ''] = blocksRunBy('README.md', import.meta.url);
const [withTerraform = '', withGcloud = ''] = dryRuns.split('\n');
const [redisConfig = ''] = blocksRunBy('docs/deploy/stores.md', import.meta.url);
const config = codeBlocks(PAGE).find(({ code }) => code.startsWith('project:'))?.code ?? '';

for (const [title, command, file, expected] of [
  ['Terraform advises createApp', withTerraform, config, /createApp/],
  ['gcloud advises its own command for the app', withGcloud, config, /^(?!.*createApp).*gcloud app create/s],
  ['Terraform accepts Redis', withTerraform, redisConfig, /orders-once.*secret redis-url/s],
  ['gcloud accepts Redis', withGcloud, redisConfig, /orders-once.*secret redis-url/s],
] as const) {
  void test(`the guide's dry run with ${title}`, needsProvider, async (t) => {
    const apis = await googleApis();
    t.after(async () => apis.close());
    const path = folder(t);
    writeFileSync(path('pubsub-guarantees.yaml'), file);
    symlinkSync(new URL('../../../node_modules', import.meta.url), path('node_modules'));
    const env = {
      ...apis.environment,
      PATH: process.env['PATH'],
      HOME: path('.'),
      TEST_DEPLOYABLES: process.env['TEST_RUN_FOLDER'],
      METADATA_SERVER_DETECTION: 'none',
      GOOGLE_OAUTH_ACCESS_TOKEN: '',
      CLOUDSDK_AUTH_ACCESS_TOKEN: '',
      npm_config_offline: 'true',
      npm_config_update_notifier: 'false',
    };
    const { stdout } = await promisify(execFile)('sh', ['-c', command], { cwd: path('.'), env });
    assert.match(stdout, /EMPTY project.*Dry run: nothing was changed/s);
    assert.match(stdout, expected);
    assert.deepEqual([...apis.calls, ...apis.strays], []);
  });
}
