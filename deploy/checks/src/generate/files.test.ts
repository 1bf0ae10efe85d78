import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { readModule } from '../module.ts';
import { TERRAFORM_FOLDER } from '../terraform.ts';
import { generatedFiles } from './files.ts';
import { FUNCTION_POLICIES } from './model.ts';

for (const [path, text] of Object.entries(generatedFiles())) {
  test(`the generated file ${path} is up to date with the config model`, async () => {
    assert.equal(await readFile(join(TERRAFORM_FOLDER, '..', path), 'utf8'), text, 'Run npm run generate.');
  });
}

test('the stack passes every policy of a function to the guarantee module', async () => {
  const { calls } = await readModule(join(TERRAFORM_FOLDER, 'modules/stack'), 'stack');
  const passed = JSON.stringify(calls.get('functions'));
  for (const [policy] of FUNCTION_POLICIES)
    assert.ok(
      passed.includes(`local.policies[each.key].${policy},`),
      `Pass ${policy} in stack/functions.tf.`,
    );
});
