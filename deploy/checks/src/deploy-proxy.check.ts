/** Switches a push subscription to a proxy and back, with Terraform, Google's provider and fake Google APIs. */
import assert from 'node:assert/strict';
import { exec } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { after, describe, test } from 'node:test';
import { promisify } from 'node:util';
import { fullOnly } from 'pubsub-guarantees/src/fixtures/depth.ts';
import {
  ACCOUNT,
  addEndpoint,
  checkEndpoint,
  GRANT,
  invokers,
  P,
  SERVICE,
  SUBSCRIPTION,
} from './deploy-command/own-endpoint.ts';
import { userProject } from './deploy-command/without-desk.ts';
import { googleApis, needsProvider } from './google/server.ts';

const apis = await googleApis(undefined, { settled: true });
const project = await userProject(apis.environment, { sleep: '#!/bin/sh\n' });
after(async () => Promise.all([project.close(), apis.close()]));
const { url } = addEndpoint(apis);
const original = apis.resources.get(`pubsub/${SUBSCRIPTION}`)!;

const HEAD = `project: demo-project
region: europe-west1
alerts: { channels: [] }
republisher: { platform: cloud-run }
topics: { orders: { existing: true } }
`;
const CONFIG = `${HEAD}subscribers: { billing: { topic: orders, once: true, inOrder: true, later: true } }
services: { billing-in: { url: "${url}", subscribers: [billing], env: { ORDER_START: lowest } } }
`;
const ADOPT = { yes: true, adopt: ['billing'] } as const;
const WORK_FOLDER = join(project.folder, '.pubsub-guarantees/deploy/pubsub-guarantees');

async function exitsWith(expected: number, ...args: Parameters<typeof project.deploy>): Promise<string> {
  const { code, output } = await project.deploy(...args);
  assert.equal(code, expected, output);
  assert.doesNotMatch(output, /hush/);
  return output;
}

const writesTo = (name: string): readonly string[] =>
  apis.calls.flatMap(({ method, path }) => (method !== 'GET' && path === name ? method : []));

describe('a proxy for an existing push subscription', { skip: needsProvider.skip || fullOnly.skip }, () => {
  test('the first run creates the account and stops with the grant command', async () => {
    const output = await exitsWith(1, CONFIG, ADOPT);
    assert.ok(output.endsWith(`${GRANT}\nThen run the same deploy command again.\n`), output);
    assert.ok(apis.resources.has(`iam/${P}/serviceAccounts/${ACCOUNT}`));
    assert.deepEqual(writesTo(SUBSCRIPTION), []);
  });

  test('after the grant, the same command switches the subscription and deletes nothing', async () => {
    apis.resources.set(`run/${SERVICE}:policy`, invokers(`serviceAccount:${ACCOUNT}`));
    assert.match(await exitsWith(0, CONFIG, ADOPT), /the caller changes from old@/);
    assert.match(
      JSON.stringify(apis.resources.get(`pubsub/${SUBSCRIPTION}`)),
      /"pushEndpoint":"https:..billing-in-/,
    );
    assert.deepEqual(
      apis.calls.filter(({ method }) => method === 'DELETE'),
      [],
    );
  });

  test("only the toolkit's programs are built", () => {
    const archives = globSync('**/*.tar.gz', { cwd: join(WORK_FOLDER, 'packages') }).map((path) =>
      basename(path),
    );
    assert.deepEqual(archives.toSorted(), ['proxy.tar.gz', 'republisher.tar.gz']);
  });

  test('the doctor finds the endpoint from a description without the token', async () => {
    const description = readFileSync(join(WORK_FOLDER, 'guarantees.json'), 'utf8');
    assert.doesNotMatch(description, /hush/);
    assert.match(await checkEndpoint(apis, description), /^(ok endpoint.*\n){4}$/);
  });

  test('the next plan is empty', async () => {
    assert.match(await exitsWith(0, CONFIG, { dryRun: true }), /No changes/);
  });

  test("after the manual's command releases the subscription, deploy does not take it again", async () => {
    const page = readFileSync(new URL('../../../docs/deploy/proxy.md', import.meta.url), 'utf8');
    const env = { ...apis.environment, PATH: process.env['PATH'], CHECKPOINT_DISABLE: '1' };
    await promisify(exec)(/terraform -chdir[^`]+/.exec(page)![0], { cwd: project.folder, env });
    apis.resources.set(`pubsub/${SUBSCRIPTION}`, original);
    assert.match(
      await exitsWith(1, CONFIG, { yes: true }),
      /not in the Terraform state.*\n {2}subscriptions\/billing\n/,
    );
  });

  test("--retire and --destroy remove the proxy, and keep the user's subscription and service", async () => {
    assert.match(await exitsWith(0, CONFIG, { destroy: true, dryRun: true }), /billing-return/);
    await exitsWith(0, HEAD, { yes: true, retire: ['billing', 'republisher'] });
    assert.ok(!apis.resources.has(`run/${SERVICE}-in`));
    await exitsWith(0, HEAD, { destroy: true, input: 'demo-project\n' });
    assert.deepEqual(writesTo(SUBSCRIPTION), ['PATCH']);
    assert.deepEqual(apis.resources.get(`pubsub/${SUBSCRIPTION}`), original);
    assert.match(JSON.stringify(apis.resources.get(`pubsub/${SUBSCRIPTION}:policy`)), /gcp-sa-pubsub/);
    assert.deepEqual([...writesTo(SERVICE), ...writesTo(`${SERVICE}:setIamPolicy`), ...apis.strays], []);
  });
});
