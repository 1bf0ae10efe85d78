/** Tests which version of Google's provider `deploy` selects. */
import assert from 'node:assert/strict';
import { globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { googleApis, needsProvider } from '../google/server.ts';
import { userProject } from './user-project.ts';

const CONFIG =
  'project: demo-project\nregion: europe-west1\nalerts: { channels: [] }\nsubscribers: { billing: { topic: orders } }\n';

test('deploy and --destroy select provider 7 if version 8 is also available', needsProvider, async (t) => {
  const apis = await googleApis();
  const project = await userProject(apis.environment);
  t.after(async () => Promise.all([project.close(), apis.close()]));
  // `terraform init` never starts a provider, so empty files are enough. The slow plan then fails at once.
  const mirror = join(project.folder, 'mirror');
  const [installed = ''] = globSync('*/hashicorp/google/*/*/terraform-provider-*', {
    cwd: process.env['TERRAFORM_PLUGINS'],
  });
  for (const version of ['7.99.0', '8.0.0']) {
    const file = join(mirror, installed.replaceAll(/\d+\.\d+\.\d+/g, version));
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, '');
  }
  writeFileSync(
    apis.environment['TF_CLI_CONFIG_FILE']!,
    `provider_installation {\n  filesystem_mirror { path = ${JSON.stringify(mirror)} }\n}\n`,
  );
  for (const [root, options] of [
    ['terraform', {}],
    ['terraform-destroy', { destroy: true }],
  ] as const) {
    await project.deploy(CONFIG, { dryRun: true, ...options });
    const lock = join(
      project.folder,
      '.pubsub-guarantees/deploy/pubsub-guarantees',
      root,
      '.terraform.lock.hcl',
    );
    assert.match(readFileSync(lock, 'utf8'), /version += "7\.99\.0"/);
  }
});
