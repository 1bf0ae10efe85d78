import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { test, type TestContext } from 'node:test';
import { loadConfig } from '../../config/index.ts';
import { folder } from '../../../../emulator/src/stack/cli-fixture.ts';
import { requireIsolatedEnvironment } from './environment-isolation.ts';

const PRODUCTION = 'project: shop-production\nsubscribers: { billing: { topic: orders } }\n';
const STAGING = 'extends: shop.yaml\nproject: shop-staging\n';

/** Checks the first of `files`. */
function check(t: TestContext, files: Readonly<Record<string, string>>): void {
  const path = folder(t);
  for (const [name, text] of Object.entries({ 'shop.yaml': PRODUCTION, ...files }))
    writeFileSync(path(name), text);
  requireIsolatedEnvironment(loadConfig(path(Object.keys(files)[0]!)));
}

test('an extending file must set another project', (t) => {
  for (const line of ['', 'project: shop-production', 'project: null'])
    assert.throws(
      () => check(t, { 'staging.yaml': `extends: shop.yaml\n${line}` }),
      /staging\.yaml:\d: .* its own project/,
    );
});

for (const [key, template, value] of [
  ['topics.orders.project', 'topics: { orders: { project: VALUE } }', 'shop-core'],
  [
    'stores.postgres.instance',
    'stores: { postgres: { secret: url, instance: VALUE } }',
    'shop:us-east1:main',
  ],
  ['stores.hostProject', 'stores: { network: shared, hostProject: VALUE }', 'my-networks'],
  ['serviceAccount', 'serviceAccount: VALUE', 'app@shop-production.iam.gserviceaccount.com'],
  ['alerts.channels', 'alerts: { channels: VALUE }', '[projects/shop-production/notificationChannels/1]'],
] as const) {
  test(`an extending file must restate or remove ${key}`, (t) => {
    const setting = template.replace('VALUE', value);
    const checkWith = (line: string): void =>
      check(t, { 'staging.yaml': STAGING + line, 'shop.yaml': PRODUCTION + setting });
    assert.throws(() => checkWith(''), new RegExp(`staging.yaml:1: ${key} is inherited from .*shop.yaml:3`));
    for (const line of [setting, template.replace('VALUE', 'null'), `${key.split('.')[0]}: null`])
      checkWith(line);
  });
}

test('an extending file may inherit topics and stores that name no project', (t) => {
  const settings = 'topics: { orders: {} }\nstores: { postgres: { secret: url } }\nalerts: { channels: [] }';
  assert.doesNotThrow(() => check(t, { 'staging.yaml': STAGING, 'shop.yaml': PRODUCTION + settings }));
});

test('two environments cannot share a Terraform state', (t) => {
  const backend = 'terraform {\n  backend "gcs" { bucket = "one" }\n}\n';
  const files = { 'staging.yaml': STAGING, 'shop.backend.tf': backend };
  const error = /share its Terraform state with shop\.yaml/;
  assert.throws(() => check(t, { 'shop.yml': STAGING }), error);
  assert.throws(() => check(t, { ...files, 'staging.backend.tf': `# Staging\n${backend}` }), error);
  assert.throws(
    () => check(t, { 'shop.yaml': PRODUCTION, ...files, 'staging.backend.tf': backend }),
    /state with staging/,
  );
  check(t, { ...files, 'staging.backend.tf': backend.replace('one', 'two') });
});
