/** `pubsub-guarantees deploy` with the real Terraform. The provider and Google's APIs are loopback stand-ins. */
import assert from 'node:assert/strict';
import { exec, spawnSync } from 'node:child_process';
import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { promisify } from 'node:util';
import { fullOnly, userProject, WITH_DOCTOR } from './deploy-command/user-project.ts';
import { failure } from './gcloud-project/apis.ts';
import { googleApis } from './gcloud-project/server.ts';
import { loadSchema } from './schema.ts';
import { startStandIn } from './stand-in/provider.ts';

const needsTerraform = {
  skip: spawnSync('bash', ['-c', 'command -v terraform']).status !== 0 && 'terraform is not on the path',
};

const PLACE = 'project: demo-project\nregion: europe-west1\nalerts: false\n';
const DEPLOYED = `${PLACE}functions:
  renamed: { kind: dedup, from: orders, to: unique }
  ledger: { kind: fifo, from: orders, to: unique }
subscribers:
  billing: { topic: orders, inOrder: true, later: true }
  mover: { topic: orders, later: true }
`;
const UNSAFE = `${PLACE}functions:
  new-name: { kind: dedup, from: orders, to: unique }
  ledger: { kind: dedup, from: orders, to: unique }
subscribers:
  billing: { topic: orders }
  mover: { topic: unique, later: true }
`;

let isTokenExpired = false;
const apis = await googleApis(() =>
  isTokenExpired ? failure(401, 'UNAUTHENTICATED', 'Expired.') : undefined,
);
const provider = await startStandIn(loadSchema(), 'made up');
const endpoint = (api: string) => `${apis.environment[`CLOUDSDK_API_ENDPOINT_OVERRIDES_${api}`]}v1/`;
const project = await userProject(
  {
    ...apis.environment,
    TF_REATTACH_PROVIDERS: provider.reattach,
    GOGC: '800',
    GOMEMLIMIT: '400MiB',
    GOOGLE_OAUTH_ACCESS_TOKEN: 'made-up-token',
    GOOGLE_RESOURCE_MANAGER_CUSTOM_ENDPOINT: endpoint('CLOUDRESOURCEMANAGER'),
    GOOGLE_APP_ENGINE_CUSTOM_ENDPOINT: endpoint('APPENGINE'),
    GOOGLE_PUBSUB_CUSTOM_ENDPOINT: endpoint('PUBSUB'),
    GOOGLE_FIRESTORE_CUSTOM_ENDPOINT: endpoint('FIRESTORE'),
  },
  // The modules wait for grants with `sleep`.
  { sleep: '#!/bin/sh\n' },
);
after(async () => Promise.all([project.close(), provider.close(), apis.close()]));

const CLI = join(import.meta.dirname, '../../../shared/bin/pubsub-guarantees.js');
const STATE = join(project.folder, 'pubsub-guarantees.tfstate');
const BACKEND = join(project.folder, 'pubsub-guarantees.backend.tf');
const readState = () => readFileSync(STATE, 'utf8');

async function deploys(...args: Parameters<typeof project.deploy>): Promise<string> {
  const { code, output } = await project.deploy(...args);
  assert.equal(code, 0, output);
  return output;
}

async function stops(...args: Parameters<typeof project.deploy>): Promise<string> {
  const { code, output } = await project.deploy(...args);
  assert.equal(code, 1, output);
  return output;
}

const shell = async (command: string) =>
  promisify(exec)(command, {
    cwd: project.folder,
    env: { PATH: process.env['PATH'], CHECKPOINT_DISABLE: '1', TF_REATTACH_PROVIDERS: provider.reattach },
  });

test('Terraform is there', needsTerraform, () => {});

describe('before the first deployment', needsTerraform, () => {
  test('a missing project, login, terminal or tool is explained', fullOnly, async () => {
    const output = await stops('topics: { orders: {} }', { yes: true }, { GOOGLE_OAUTH_ACCESS_TOKEN: '' });
    assert.match(output, /does not set `project`.*\n.*does not set `region`.*\nNo Google credentials/);
    assert.match(await stops(DEPLOYED, {}), /no terminal.*--yes/);
    assert.match(await stops(DEPLOYED, { yes: true }, { PATH: '' }), /terraform is not on the PATH. Install/);
    assert.match(await stops(DEPLOYED.replace('demo-project', 'mistyped'), { yes: true }), /:1: cannot find/);
    isTokenExpired = true;
    const expired = await stops(DEPLOYED, { yes: true }).finally(() => (isTokenExpired = false));
    assert.match(expired, /Renew your credentials/);
  });

  test('a missing or misplaced App Engine app is explained', fullOnly, async () => {
    assert.match(
      await stops(DEPLOYED.replace('europe-west1', 'us-east1'), { yes: true }),
      /app is in europe-west1/,
    );
    assert.match(await stops(`${DEPLOYED}republisher: { createApp: true }`, { yes: true }), /already has/);
    const app = apis.resources.get('appengine/apps/demo-project');
    apis.resources.delete('appengine/apps/demo-project');
    const output = await stops(DEPLOYED, { yes: true });
    apis.resources.set('appengine/apps/demo-project', app!);
    assert.match(output, /need an App Engine app.*createApp: true/);
  });

  test('a dry run without credentials plans an empty project with the real provider', async (t) => {
    const mirror = process.env['TERRAFORM_PLUGINS'];
    if (!mirror) return t.skip('needs TERRAFORM_PLUGINS');
    const settings = join(project.folder, 'terraformrc');
    const installation = `provider_installation {\n  filesystem_mirror { path = ${JSON.stringify(mirror)} }\n}\n`;
    writeFileSync(settings, installation);
    const output = await deploys(
      'subscribers:\n  billing: { topic: orders, later: true }\n',
      { dryRun: true },
      {
        GOOGLE_OAUTH_ACCESS_TOKEN: '',
        TF_REATTACH_PROVIDERS: '',
        TF_CLI_CONFIG_FILE: settings,
      },
    );
    assert.match(output, /Plan for an EMPTY project/);
    assert.match(output, /create {2}subscription billing-return/);
    assert.deepEqual(apis.strays, []);
    assert.equal(existsSync(STATE), false);
    rmSync(join(project.folder, '.pubsub-guarantees'), { recursive: true });
  });
});

describe('a deployment', needsTerraform, () => {
  test('is applied and checked, and its state is beside the config file', async () => {
    const output = await deploys(DEPLOYED, { yes: true }, WITH_DOCTOR);
    assert.match(output, /Terraform state: pubsub-guarantees\.tfstate\n {2}It is empty/);
    assert.match(
      output,
      /Creation complete.*doctor: demo-project.*as guarantees-app@.*PUBSUB_GUARANTEES='\{/s,
    );
    assert.match(readState(), /"name": "billing-return"/);
  });

  test('stops at every unsafe change, also after the working folder was deleted', async () => {
    rmSync(join(project.folder, '.pubsub-guarantees'), { recursive: true });
    const before = readState();
    const output = await stops(UNSAFE, { yes: true, retire: ['renamed'] });
    assert.match(output, /Function "ledger" changes its kind from fifo to dedup/);
    assert.match(output, /Subscriber "billing" loses `later`.*\n.*"billing" loses `inOrder`/);
    assert.match(output, /Subscriber "mover" changes its source from "orders" to "unique"/);
    assert.match(output, /with: --retire ledger --retire renamed --retire billing --retire mover\n/);
    assert.equal(readState(), before);
  });

  test('is protected in your own pipeline by prevent_destroy and --check-plan', fullOnly, async () => {
    // The previous test left a root module with the unsafe config.
    const terraform = 'terraform -chdir=.pubsub-guarantees/deploy/pubsub-guarantees/terraform';
    await assert.rejects(shell(`${terraform} plan -out=plan.out`), /prevent_destroy/);
    await shell(`${terraform} show -json plan.out >plan.json`);
    await assert.rejects(
      shell(`"${process.execPath}" "${CLI}" deploy --check-plan plan.json`),
      /"renamed" is removed or renamed.*"billing" loses `later`/s,
    );
  });

  test('is unchanged by a dry run, and by deploying the same file again', fullOnly, async () => {
    const before = readState();
    const output = await deploys(`${DEPLOYED}  audit: { topic: orders }\n`, { dryRun: true });
    assert.match(output, /create {2}subscription audit\n/);
    assert.equal(readState(), before);
    assert.match(await deploys(DEPLOYED, { yes: true }), /No changes\..*PUBSUB_GUARANTEES=/s);
  });

  for (const [change, config, explanation] of [
    ['a removed subscriber', DEPLOYED.replace(/ {2}mover.*/, ''), /Subscriber "mover" is removed or renamed/],
    ['a renamed subscriber', DEPLOYED.replace('mover', 'shaker'), /Subscriber "mover" is removed or renamed/],
    ['a removed function', DEPLOYED.replace(/ {2}ledger.*/, ''), /Function "ledger" is removed or renamed/],
    ['another source', DEPLOYED.replace('from: orders', 'from: sales'), /"renamed" changes its source/],
    ['a removed topic', DEPLOYED.replaceAll('unique', 'other'), /--retire topics\/unique/],
    ['another prefix', `${DEPLOYED}database: { prefix: other }`, /The prefix changes/],
    ['another database', `${DEPLOYED}database: { name: other }`, /The database changes/],
    ['a released database', `${DEPLOYED}database: { existing: true }`, /database.* is destroyed/],
  ] as const) {
    test(`stops at ${change}`, fullOnly, async () => {
      assert.match(await stops(config, { yes: true }), explanation);
    });
  }

  test('reports a lost state instead of deploying over the existing resources', fullOnly, async (t) => {
    const subscription = 'pubsub/projects/demo-project/subscriptions/billing';
    apis.resources.set(subscription, {});
    renameSync(STATE, `${STATE}.away`);
    t.after(() => {
      renameSync(`${STATE}.away`, STATE);
      apis.resources.delete(subscription);
    });
    assert.match(
      await stops(DEPLOYED, { yes: true }),
      /not in the Terraform state.*subscriptions\/billing.*is lost/s,
    );
  });

  test('moves to a backend only together with its state', fullOnly, async (t) => {
    t.after(() => rmSync(BACKEND));
    for (const backend of ['', 'terraform {\n  backend "local" {}\n}\n']) {
      writeFileSync(BACKEND, backend);
      assert.match(await stops(DEPLOYED, { yes: true }), /would keep the state in a temporary folder/);
    }
    const path = JSON.stringify(join(project.folder, 'elsewhere.tfstate'));
    writeFileSync(BACKEND, `terraform {\n  backend "local" { path = ${path} }\n}\n`);
    const [command = ''] = /terraform -chdir.*/.exec(await stops(DEPLOYED, { yes: true })) ?? [];
    await shell(command);
    assert.match(await deploys(DEPLOYED, { dryRun: true }), /state: the backend in.*No changes\./s);
  });

  test('applies the unsafe changes once each is retired', async () => {
    const output = await deploys(UNSAFE, { yes: true, retire: ['renamed,ledger', 'billing', 'mover'] });
    assert.match(output, /The doctor was skipped/);
    assert.match(output, /Accepted with --retire:.*Function "renamed" is removed or renamed/s);
    assert.doesNotMatch(readState(), /renamed-push/);
    assert.match(readState(), /"name": "new-name-push"/);
    assert.deepEqual(apis.strays, []);
  });

  test('gains policies, and loses them only with --retire', fullOnly, async () => {
    const config = (policy: string) =>
      `${UNSAFE.replace('functions:', `functions:\n  quiet: { kind: delay, from: orders, to: unique${policy} }`)}  index: { topic: orders${policy} }\n`;
    const debounce = ', debounce: { key: body:/id, wait: 1s, maxWait: 1m }';
    await deploys(config(''), { yes: true });
    assert.match(await deploys(config(debounce), { yes: true }), /create {2}subscription quiet-return/);
    assert.match(
      await stops(config(''), { yes: true }),
      /"quiet" loses `debounce`.*"index" loses `debounce`/s,
    );
    await deploys(config(''), { yes: true, retire: ['quiet', 'index'] });
    assert.doesNotMatch(readState(), /quiet-return/);
  });
});
