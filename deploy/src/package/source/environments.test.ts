import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createProject } from './project-fixture.ts';

test("the archive does not depend on any environment's config, state or backend file", async (t) => {
  const { archive } = await createProject(t).pack();
  const files = {
    'staging.yaml': 'extends: shop.yaml\nproject: shop-staging',
    'preview.yml': 'extends: ./shop.yaml\nmisspelled: true',
    'shop.backend.tf': '',
    'staging.backend.tf': '',
    'staging.tfstate': '',
    'preview.gcloud.json': {},
  };
  for (const name of ['shop.yaml', 'staging.yaml'])
    assert.deepEqual((await createProject(t, files, name).pack()).archive, archive);
});

test('the YAML files of other tools are uploaded', async (t) => {
  const files = {
    'data/staging.yaml': 'extends: shop.yaml',
    'lint.yaml': 'extends: settings.yaml',
    'settings.yaml': 'project: shop-staging',
    'template.yaml': '{{ not: [yaml',
  };
  assert.deepEqual((await createProject(t, files).pack()).extraNames, Object.keys(files));
});
