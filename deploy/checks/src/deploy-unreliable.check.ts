/** Deploys the file of `init` to a new project, with every transient failure that the fake Google APIs have. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { runInit } from 'pubsub-guarantees/src/cli/init.ts';
import { fullOnly } from 'pubsub-guarantees/src/fixtures/depth.ts';
import { userProject } from './deploy-command/without-desk.ts';
import { googleApis, needsProvider } from './google/server.ts';

const skip = fullOnly.skip || needsProvider.skip;

test('one command deploys the file of init to an unreliable new project', { skip }, async (t) => {
  const apis = await googleApis(undefined, { newProject: true, unreliable: true, operationMs: 1 });
  // Stubs `sleep`, which the Terraform modules use to wait for IAM grants.
  const project = await userProject(apis.environment, { sleep: '#!/bin/sh\n' });
  t.after(async () => Promise.all([project.close(), apis.close()]));
  writeFileSync(join(project.folder, 'package.json'), '{}');
  writeFileSync(join(project.folder, 'package-lock.json'), '{"lockfileVersion":3,"packages":{"":{}}}');
  runInit(project.folder);
  const config = readFileSync(join(project.folder, 'pubsub-guarantees.yaml'), 'utf8')
    .replace('my-project', 'demo-project')
    .replace('example.com', 'demo-project.appspotmail.com')
    .replaceAll(/^# (?=project|region|alerts|republisher.*cloud-run)/gm, '');
  const { code, output } = await project.deploy(config, { yes: true });
  assert.deepEqual([code, apis.strays], [0, []], output);
  for (const line of output.match(/^Retrying in .*/gm) ?? []) t.diagnostic(line);
  assert.match(output, /retry this operation.*permission to read the image/s);
  const builds = apis.calls.filter(({ path }) => path.endsWith('builds:submit'));
  assert.deepEqual(
    builds.map(({ status }) => status),
    [503, 404, 200, 200],
  );
  assert.match((await project.deploy(config, { dryRun: true })).output, /No changes/);
});
