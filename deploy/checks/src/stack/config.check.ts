/** Tests that `stack` deploys only a current resolved.json, and accepts the values that a team's Terraform computes. */
import assert from 'node:assert/strict';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { ApplyProgressReporter } from '../../../src/deploy/terraform/terraform-progress.ts';
import { deriveTopology, loadConfig } from '../../../src/config/index.ts';
import { needsProvider } from '../google/server.ts';
import { plannedResources } from '../planned-resources.ts';
import { outputOf } from '../plans.ts';
import { type Run, terraform } from '../terraform.ts';
import { writeResolved } from '../write-resolved.ts';
import { initRoot, ROOT } from './root.ts';

const there = await terraform();
const { skip } = needsProvider;
if (there !== undefined) outputOf(await initRoot(there));
after(async () => there?.close());

const FILE = 'pubsub-guarantees.yaml';
const HEAD = 'project: my-shop\nregion: europe-west1\n';
const FUNCTION = 'functions: { one: { kind: dedup, from: aaa, to: bbb } }\n';
const SERVICE = 'services: { api: { command: node main.js } }\n';
const COMMAND = /Run `npx pubsub-guarantees package --out "\S+terraform"` in the folder of the config file/;

const pathOf = (name: string): string => join(there!.folder, ROOT, name);
const resolvedPath = (): string => join(there!.folder, 'resolved.json');

async function packageFile(text: string): Promise<void> {
  await writeFile(pathOf(FILE), text);
  await writeResolved(pathOf(FILE), there!.folder);
}

/** `config` is an expression. It can use `local.file`, and `local.unknown`, which is unknown until the apply. */
const callStack = async (config = 'local.file'): Promise<void> =>
  writeFile(
    pathOf('main.tf'),
    `resource "terraform_data" "unknown" {}
    locals {
      file    = yamldecode(file("${FILE}"))
      unknown = terraform_data.unknown.id
    }
    module "guarantees" {
      source         = "../modules/stack"
      config         = ${config}
      project_number = "123"
    }
    output "environment" { value = module.guarantees.environment }`,
  );

async function plan(config?: string): Promise<Run> {
  await callStack(config);
  return there!.run(ROOT, 'plan', '-no-color', '-refresh=false', '-out=plan.out');
}

async function onlyErrorOf(config?: string): Promise<string> {
  const { code, output } = await plan(config);
  assert.equal(code, 1, output);
  assert.deepEqual(output.match(/^(Error|Warning):/gm), ['Error:'], output);
  return output.replaceAll(/\s+/g, ' ');
}

/** Returns the planned resources as JSON. */
async function resourcesOf(config?: string): Promise<string> {
  outputOf(await plan(config));
  return JSON.stringify(plannedResources(outputOf(await there!.run(ROOT, 'show', '-json', 'plan.out'))));
}

test('a missing resolved.json gets one error that names the command', { skip }, async () => {
  await packageFile(HEAD + FUNCTION);
  await rm(resolvedPath());
  const error = await onlyErrorOf();
  assert.match(error, /resolved\.json does not exist/);
  assert.match(error, COMMAND);
});

test('a resolved.json of another format gets one error that names the command', { skip }, async () => {
  await packageFile(HEAD + FUNCTION);
  const text = await readFile(resolvedPath(), 'utf8');
  for (const other of [text.replace(/"format": \d+/, '"format": 0'), text.slice(0, 100)]) {
    await writeFile(resolvedPath(), other);
    const error = await onlyErrorOf();
    assert.match(error, /resolved\.json does not have format \d/);
    assert.match(error, COMMAND);
  }
});

test('an edit after package gets one error that names the section and the command', { skip }, async () => {
  await packageFile(HEAD + FUNCTION);
  await writeFile(pathOf(FILE), `${HEAD + FUNCTION.replace('bbb', 'ccc')}alerts: false`);
  const error = await onlyErrorOf('merge(local.file, { serviceAccount = local.unknown })');
  assert.match(error, /differs from the packaged config file in: alerts, functions\./);
  assert.match(error, COMMAND);
});

test('a service that loses its image must be packaged again, because it needs its source', {
  skip,
}, async () => {
  await packageFile(HEAD + SERVICE.replace('command', 'image: example.com/api, command'));
  await writeFile(pathOf(FILE), HEAD + SERVICE);
  assert.match(await onlyErrorOf(), /differs from the packaged config file in: services\./);
});

test('a file that deploy would reject gets one error with its line', { skip }, async () => {
  await packageFile(`${HEAD}stores: { redis: {} }`);
  assert.match(await onlyErrorOf(), /yaml:3: stores\.redis has no instance to deploy with/);
});

test('a missing or invalid computed value gets one error', { skip }, async () => {
  await packageFile(FUNCTION);
  assert.match(await onlyErrorOf(), /project is required.* region is required/);
  assert.match(
    await onlyErrorOf('merge(local.file, { project = "my-shop", region = "europe-west1-b" })'),
    /region is "europe-west1-b"\. Use /,
  );
});

const SHARED_VPC = 'stores: { redis: { secret: redis-url }, network: shared, hostProject: my-networks }\n';
const ON_REDIS = FUNCTION.replace('kind', 'store: redis, kind') + SHARED_VPC;

test('computed values give the same plan as the same values in the file', { skip }, async () => {
  const values = JSON.stringify({
    project: 'my-shop',
    region: 'europe-west1',
    serviceAccount: 'app@my-shop.iam.gserviceaccount.com',
    alerts: { channels: ['projects/my-shop/notificationChannels/1'] },
    services: { api: { command: 'node main.js', image: 'example.com/api' } },
  });
  const written = Object.entries(JSON.parse(values) as object).map(
    ([key, value]) => `${key}: ${JSON.stringify(value)}\n`,
  );
  await packageFile(ON_REDIS + written.join(''));
  const expected = await resourcesOf();
  for (const value of [
    'regions/europe-west1/subnetworks/shared',
    'example.com/api',
    'notificationChannels/1',
    'app@my-shop',
  ])
    assert.ok(expected.includes(value), value);

  await packageFile(`region: us-east1\n${ON_REDIS}${SERVICE}`);
  assert.equal(await resourcesOf(`merge(local.file, ${values})`), expected);
});

test('computed values may be unknown until the apply', { skip }, async () => {
  await packageFile(`${ON_REDIS}${SERVICE}subscribers: { two: { topic: ccc, later: true } }`);
  const resources = await resourcesOf(`merge(local.file, {
    project = local.unknown, region = local.unknown, serviceAccount = local.unknown, alerts = { channels = [local.unknown] },
    services = { api = merge(local.file.services.api, { image = local.unknown }) }
  })`);
  assert.match(resources, /google_cloud_run_v2_service/);
  assert.doesNotMatch(resources, /module\.build|google_service_account\.app/);
});

test('a file with extends must be passed merged with its base', { skip }, async () => {
  await writeFile(pathOf('base.yaml'), HEAD + FUNCTION);
  await packageFile('extends: base.yaml\nproject: my-shop-staging\nalerts: false');
  assert.match(await onlyErrorOf(), /Terraform does not follow `extends`/);
  assert.match(
    await resourcesOf('merge(yamldecode(file("base.yaml")), local.file)'),
    /my-shop-staging\/topics\/aaa/,
  );
});

const WARNED = `${HEAD}alerts: false
functions:
  one: { kind: dedup, from: aaa, to: bbb, orderingKeys: true, env: { STRICT_ATTRIBUTES: "off" } }
  six: { kind: delay, from: bbb, to: ddd }
subscribers:
  two: { topic: bbb, later: false }
  own: { topic: bbb, orderingKeys: true, later: false }`;

test('terraform plan shows each config warning once, and deploy does not repeat it', { skip }, async () => {
  await packageFile(WARNED);
  await callStack();
  const events = outputOf(await there!.run(ROOT, 'plan', '-json', '-out=plan.out'))
    .trim()
    .split('\n');
  const details = events.flatMap(
    (line) => (JSON.parse(line) as { diagnostic?: { detail: string } }).diagnostic?.detail ?? [],
  );
  assert.equal(details.length, 1, details.join('\n'));
  assert.match(
    details.join(),
    /^\S+:6: warning: Behind one, from of six .*\s\S+ warning: Behind one, topic of two .*$/,
  );

  const progress = new ApplyProgressReporter({ resource_changes: [] }, assert.fail);
  for (const line of events) progress.read(line);

  const { output_changes: outputs } = JSON.parse(
    outputOf(await there!.run(ROOT, 'show', '-json', 'plan.out')),
  ) as {
    output_changes: { environment: { after: { PUBSUB_GUARANTEES: string } } };
  };
  const { app } = deriveTopology(loadConfig(pathOf(FILE)));
  assert.equal(app.subscribers['two']?.warnings?.length, 1);
  assert.deepEqual(JSON.parse(outputs.environment.after.PUBSUB_GUARANTEES), app);
});
