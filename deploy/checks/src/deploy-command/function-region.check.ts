/** Deploys to a region without Cloud Functions with each tool, and then follows the error's advice. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { test } from 'node:test';
import { NO_DOCUMENTS } from '../../../../tests/src/desk/discovery.ts';
import { withFakeGcloud } from '../gcloud-project/user-project.ts';
import { enforceRoles, requiredPermissions } from '../google/deployer-roles.ts';
import { assertCallsDescribed } from '../google/described-calls.ts';
import { type GoogleApis, googleApis, needsProvider } from '../google/server.ts';
import { userProject } from './user-project.ts';

const REGION = 'asia-southeast3';
const configOf = (text: string, region = REGION): string =>
  `project: demo-project\nregion: ${region}\nalerts: false\n${text}\n`;
const SUBSCRIBER = 'subscribers: { billing: { topic: orders, once: true } }';
const FUNCTION = `functions: { unique: { kind: dedup, from: orders, to: sales } }
subscriptions: { invoices: { topic: sales } }`;
const REFUSAL = /error: \S+yaml:2: .* Cloud Functions, .* in asia-southeast3\. Use one of: ([-a-z\d]+)/;

const GUIDE = readFileSync(new URL('../../../../docs/deploy/README.md', import.meta.url), 'utf8');
const DOCUMENTED_ROLES = /^\| Every deployment \|.*/m.exec(GUIDE)?.[0].match(/(?<=`)\w+\.[\w.]+(?=`)/g) ?? [];

const changesOf = ({ calls }: GoogleApis): GoogleApis['calls'] =>
  calls.filter(({ method, path }) => method !== 'GET' && !path.endsWith(':testIamPermissions'));

test(
  'Terraform changes nothing in a region without Cloud Functions, and `desk: false` deploys',
  needsProvider,
  async (t) => {
    const apis = await googleApis(undefined, { settled: true });
    const project = await userProject(
      { ...apis.environment, TF_CLI_ARGS_apply: '-parallelism=50' },
      { sleep: '#!/bin/sh\n' },
    );
    t.after(async () => Promise.all([project.close(), apis.close()]));
    const refused = await project.deploy(configOf(SUBSCRIBER), { yes: true });
    assert.match(refused.output, REFUSAL);
    assert.deepEqual([refused.code, changesOf(apis)], [1, []]);
    const remedy = /set `(desk: false)`/.exec(refused.output)?.[1];
    const { code, output } = await project.deploy(configOf(`${SUBSCRIBER}\n${remedy}`), { yes: true });
    assert.equal(code, 0, output);
    assert.deepEqual(apis.strays, []);
  },
);

test(
  'Terraform only enables the API in a new project whose region lacks Cloud Functions',
  needsProvider,
  async (t) => {
    const apis = await googleApis(undefined, { newProject: true });
    const project = await userProject(apis.environment);
    t.after(async () => Promise.all([project.close(), apis.close()]));
    apis.resources.set('serviceusage/projects/demo-project/services/cloudresourcemanager.googleapis.com', {});
    assert.match((await project.deploy(configOf(SUBSCRIBER), { yes: true })).output, REFUSAL);
    assert.deepEqual(
      changesOf(apis).map(({ body }) => body),
      [{ serviceIds: ['cloudfunctions.googleapis.com'] }],
    );
  },
);

test('gcloud changes nothing in a region without Cloud Functions, and a suggested region deploys', async (t) => {
  const [project, list, state, apis] = await withFakeGcloud(t, enforceRoles(DOCUMENTED_ROLES));
  const before = list();
  const refused = await project.deploy(configOf(FUNCTION), { with: 'gcloud', yes: true });
  assert.match(refused.output, REFUSAL);
  assert.deepEqual([refused.code, list(), changesOf(apis)], [1, before, []]);
  assert.ok(!existsSync(`${state} changes`) || readFileSync(`${state} changes`, 'utf8') === '');
  const calls = apis.calls.filter(({ api }) => api === 'cloudfunctions');
  await t.test('the documented roles allow the call', () => {
    assert.deepEqual(
      calls.map((call) => [call.status, ...requiredPermissions(call)]),
      [[200, 'cloudfunctions.locations.list']],
    );
  });
  await t.test("Google's discovery document describes the call", { skip: NO_DOCUMENTS }, () => {
    assertCallsDescribed(calls);
  });
  const suggested = configOf(FUNCTION, REFUSAL.exec(refused.output)?.[1]);
  const { code, output } = await project.deploy(suggested, { with: 'gcloud', yes: true });
  assert.equal(code, 0, output);
});

test('gcloud only enables the API in a new project whose region lacks Cloud Functions', async (t) => {
  const apis = await googleApis(undefined, { newProject: true });
  t.after(async () => apis.close());
  const [project, list] = await withFakeGcloud(t);
  const before = list();
  const { output } = await project.deploy(
    configOf(FUNCTION),
    { with: 'gcloud', yes: true },
    apis.environment,
  );
  assert.match(output, REFUSAL);
  assert.deepEqual(
    changesOf(apis).map(({ body }) => body),
    [{ serviceIds: ['cloudfunctions.googleapis.com'] }],
  );
  assert.equal(list(), before);
});
