/** Tests that a deployment stops at a placeholder address, or if the file does not say who creates the Postgres tables. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { findPlaceholderAddresses } from '../../../src/deploy/preflight/placeholder-addresses.ts';
import { load } from '../../../src/config/config-fixture.ts';
import { WITH_APIS } from '../gcloud-project/failure-points.ts';
import { projects } from '../gcloud-project/project.ts';
import { withFakeGcloud } from './without-desk.ts';

const FILE = `project: demo-project
region: europe-west1
functions: { once: { kind: dedup, from: raw, to: clean } }
subscriptions: { invoices: { topic: clean } }
`;
const PLACEHOLDER = `${FILE}alerts: { email: on-call@example.com }`;
const POSTGRES = `${FILE.replace('clean }', 'clean, store: postgres }')}alerts: false
stores: { postgres: { secret: database-url } }`;
const WITHOUT_CREDENTIALS = { CLOUDSDK_AUTH_ACCESS_TOKEN: '' };

test('only an address in a reserved domain counts as a placeholder', () => {
  const isPlaceholder = (domain) =>
    findPlaceholderAddresses(load(`alerts: { email: you@${domain} }`)).length > 0;
  const reserved = ['example.com', 'Example.ORG', 'mail.example.net', 'shop.example', 'a.test', 'a.invalid'];
  const ordinary = [
    'myexample.com',
    'my-example.com',
    'example.co',
    'example.com.au',
    'test.com',
    'a.contest',
  ];
  assert.deepEqual([...reserved, ...ordinary].filter(isPlaceholder), reserved);
});

test('deploy rejects a placeholder or a missing migrate before any change', async (t) => {
  const [project, list] = await withFakeGcloud(t);
  const before = list();
  for (const [file, tool, expected] of [
    [PLACEHOLDER, 'gcloud', /:5: on-call@example.com .* no alert would reach anyone/],
    [PLACEHOLDER, 'terraform', /:5: on-call@example.com .* Set `alerts.email`/],
    [`${FILE}alerts: false\ndesk: { users: [you@example.com] }`, 'terraform', /:6: you@.* `desk.users`/],
    [POSTGRES, 'terraform', /:6: .* who creates the toolkit's tables.*`migrate: true`.*`migrate: false`/],
    [POSTGRES, 'gcloud', /:6: (?!.*migrate: true).*npx pubsub-guarantees migrate.*`migrate: false`/],
  ] as const) {
    const { code, output } = await project.deploy(file, { with: tool, yes: true });
    assert.equal(code, 1, output);
    assert.match(output, expected);
  }
  assert.equal(list(), before);
});

test('a dry run without credentials lists the placeholder and the missing migrate among its steps', async (t) => {
  const [project] = await withFakeGcloud(t);
  const file = POSTGRES.replace('alerts: false', 'alerts: { email: on-call@example.com }');
  const { code, output } = await project.deploy(file, { with: 'gcloud', dryRun: true }, WITHOUT_CREDENTIALS);
  assert.equal(code, 0, output);
  assert.match(output, /Before you deploy:.*on-call@example.com.*`migrate: false`/s);
});

test('--destroy accepts a placeholder and a missing migrate', async (t) => {
  const [project] = await withFakeGcloud(t);
  const file = POSTGRES.replace('alerts: false', 'alerts: { email: on-call@example.com }');
  const { code, output } = await project.deploy(file, {
    with: 'gcloud',
    destroy: true,
    input: 'demo-project\n',
  });
  assert.equal(code, 0, output);
});

test('package passes a placeholder and a missing migrate to the module stack, whose plan stops at them', async (t) => {
  const [{ folder }] = await withFakeGcloud(t);
  const file = POSTGRES.replace('alerts: false', 'alerts: { email: on-call@example.com }');
  writeFileSync(join(folder, 'pubsub-guarantees.yaml'), file);
  const command = join(import.meta.dirname, '../../../../shared/bin/pubsub-guarantees.js');
  const { stderr } = await promisify(execFile)(
    process.execPath,
    ['--conditions=source', command, 'package', '--out', 'infra'],
    { cwd: folder, env: { ...process.env, TEST_DEPLOYABLES: process.env['TEST_RUN_FOLDER'] } },
  );
  const { problems } = JSON.parse(readFileSync(join(folder, 'infra/resolved.json'), 'utf8'));
  for (const text of [stderr, problems.join('\n')])
    assert.match(text, /on-call@example.com.*`migrate: true`/s);
});

test('the gcloud script rejects a placeholder in --alert-email before any change', async (t) => {
  const all = await projects();
  t.after(async () => all.close());
  const { code, err, changes } = await all.run(
    ['--function=once:dedup:orders:unique', '--alert-email=on-call@Example.com'],
    { state: await all.project(WITH_APIS) },
  );
  assert.notEqual(code, 0);
  assert.match(err, /reserved for examples/);
  assert.deepEqual(changes, []);
});
