/**
 * Checks that each release's config files are still valid and produce the same settings and resources. Additional
 * settings are allowed.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { test } from 'node:test';
import { RELEASES, releasesWith, ROOT } from '../api/checkout.ts';
import { configFiles, meaningFile, meaningOf, readSchema, schemaErrors, unusedKeys } from './config.ts';

for (const release of releasesWith('api/config')) {
  const folder = join(RELEASES, release, 'api/config');
  const files = configFiles(folder);

  test(`the config files of ${release} use every key and enum value of its schema`, () => {
    const schema = readSchema(join(folder, 'schema.json'));
    assert.deepEqual(unusedKeys(schema, files), []);
    assert.notDeepEqual(unusedKeys(schema, []), []);
  });

  for (const file of files) {
    test(`the JSON Schema accepts ${basename(file)} of ${release}`, () =>
      assert.deepEqual(schemaErrors(ROOT, file), []));

    test(`${basename(file)} of release ${release} still produces the same settings and resources`, async () => {
      const recorded: unknown = JSON.parse(readFileSync(meaningFile(file), 'utf8'));
      assert.partialDeepStrictEqual(await meaningOf(ROOT, file), recorded);
    });
  }
}
