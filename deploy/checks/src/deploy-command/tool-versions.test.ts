/** Tests which versions of Google's provider the modules and examples accept, and the advice for OpenTofu. */
import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { TERRAFORM_FOLDER } from '../terraform.ts';
import { userProject } from './user-project.ts';

const CONFIG =
  'project: demo-project\nregion: europe-west1\nalerts: { channels: [] }\nsubscribers: { billing: { topic: orders } }\n';

/** Returns the distinct version constraints for Google's provider in the matching files. */
function constraintsIn(pattern: string): readonly string[] {
  const texts = globSync(pattern, { cwd: TERRAFORM_FOLDER }).map((file) =>
    readFileSync(join(TERRAFORM_FOLDER, file), 'utf8'),
  );
  return [
    ...new Set(texts.flatMap((text) => /"hashicorp\/google"[^}]*version = "(.*?)"/.exec(text)?.[1] ?? [])),
  ];
}

test('the modules accept provider 8', () => {
  assert.deepEqual(constraintsIn('modules/*/versions.tf'), ['>= 7.26, < 9']);
});

test('the examples and the manual stay on provider 7', () => {
  for (const pattern of ['examples/*/versions.tf', '../docs/deploy/terraform.md'])
    assert.deepEqual(constraintsIn(pattern), ['>= 7.26, < 8']);
});

test('deploy explains how to link OpenTofu, instead of falling back to it', async (t) => {
  const project = await userProject({}, { tofu: '#!/bin/sh\n' });
  t.after(async () => project.close());
  const { code, output } = await project.deploy(
    CONFIG,
    { dryRun: true },
    { PATH: join(project.folder, 'bin') },
  );
  assert.equal(code, 1);
  assert.match(output, /terraform is not on the PATH.*link named terraform to tofu/s);
});
