/** Tests `pubsub-guarantees deploy` with Terraform, Google's provider and fake Google APIs. */
import assert from 'node:assert/strict';
import { exec } from 'node:child_process';
import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, afterEach, before, describe, test } from 'node:test';
import { promisify } from 'node:util';
import { fullOnly } from 'pubsub-guarantees/src/fixtures/depth.ts';
import { userProject } from './deploy-command/without-readers.ts';
import { type Call, failure, type Reply } from './google/call.ts';
import { googleApis, needsProvider } from './google/server.ts';

const PLACE = 'project: demo-project\nregion: europe-west1\nalerts: false\n';
const DEPLOYED = `${PLACE}functions:
  renamed: { kind: dedup, from: orders, to: unique }
  ledger: { kind: fifo, from: orders, to: unique }
subscribers:
  billing: { topic: orders, inOrder: true, later: true }
  mover: { topic: orders, later: true }
`;
const UNSAFE = `${PLACE}functions:
  new-name: { kind: dedup, from: orders, to: unique, env: { STRICT_ATTRIBUTES: "off" } }
  ledger: { kind: dedup, from: orders, to: unique, env: { STRICT_ATTRIBUTES: "off" } }
subscribers:
  billing: { topic: orders, later: false }
  mover: { topic: unique, later: true }
`;

let intercept: ((call: Call) => Reply | undefined) | undefined;
const apis = await googleApis((call) => intercept?.(call));
// Stubs `sleep`, which the Terraform modules use to wait for IAM grants.
const project = await userProject(apis.environment, { sleep: '#!/bin/sh\n' });
after(async () => Promise.all([project.close(), apis.close()]));
afterEach(() => (intercept = undefined));

const SERVICES = 'appengine/apps/demo-project/services';
const QUEUES = 'cloudtasks/projects/demo-project/locations/europe-west1/queues';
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
    env: { PATH: process.env['PATH'], ...apis.environment },
  });

describe(
  'deploy checks its prerequisites and explains failures before the first deployment',
  needsProvider,
  () => {
    test('deploy explains a missing project, login, terminal or Terraform binary', fullOnly, async () => {
      const output = await stops('topics: { orders: {} }', { yes: true }, { GOOGLE_OAUTH_ACCESS_TOKEN: '' });
      assert.match(output, /does not set `project`.*\n.*does not set `region`.*\nNo Google credentials/);
      assert.match(await stops(DEPLOYED, {}), /no terminal.*--yes/);
      assert.match(
        await stops(DEPLOYED, { yes: true }, { PATH: '' }),
        /terraform is not on the PATH. Install/,
      );
      assert.match(
        await stops(DEPLOYED.replace('demo-project', 'mistyped'), { yes: true }),
        /:1: cannot find/,
      );
      intercept = () => failure(401, 'UNAUTHENTICATED', 'Expired.');
      assert.match(await stops(DEPLOYED, { yes: true }), /Renew your credentials/);
    });

    test('deploy explains an App Engine app that is missing or in another region', fullOnly, async () => {
      assert.match(
        await stops(DEPLOYED.replace('europe-west1', 'us-east1'), { yes: true }),
        /app is in europe-west1/,
      );
      const app = apis.resources.get('appengine/apps/demo-project');
      apis.resources.delete('appengine/apps/demo-project');
      const output = await stops(DEPLOYED, { yes: true });
      apis.resources.set('appengine/apps/demo-project', app!);
      assert.match(output, /need an App Engine app.*createApp: true/);
    });

    test('a region without Cloud Tasks is rejected before Terraform plans', async () => {
      const output = await stops(DEPLOYED.replace('europe-west1', 'europe-west4'), { yes: true });
      assert.match(
        output,
        /:2: this file needs Cloud Tasks and App Engine, which europe-west4 does not have/,
      );
      assert.equal(existsSync(STATE), false);
    });

    test("deploy stops if the App Engine service already serves the user's own site", async (t) => {
      const service = apis.resources.get(`${SERVICES}/default`);
      t.after(() =>
        apis.resources.set(`${SERVICES}/default`, service!).delete(`${SERVICES}/default/versions/site`),
      );
      apis.resources.set(`${SERVICES}/default`, { id: 'default', split: { allocations: { site: 1 } } });
      apis.resources.set(`${SERVICES}/default/versions/site`, { id: 'site' });
      const output = await stops(`${DEPLOYED}republisher: { service: default }`, { yes: true });
      assert.match(output, /service "default" serves the version "site", which is not a republisher/);
    });

    test(
      'deploy stops if the user has a queue with a name that the deployment needs',
      fullOnly,
      async (t) => {
        t.after(() => apis.resources.delete(`${QUEUES}/wake`));
        apis.resources.set(`${QUEUES}/wake`, { retryConfig: { maxAttempts: 100 } });
        assert.match(await stops(DEPLOYED, { yes: true }), /not in the Terraform state.*queues\/wake/s);
      },
    );

    test('a dry run without credentials plans an empty project', async () => {
      const config = `region: europe-north1\nsubscribers:\n  billing: { topic: sorted, retry: { after: [1m] } }\nfunctions: { sorting: { kind: fifo, from: orders, to: sorted } }\n`;
      const output = await deploys(config, { dryRun: true }, { GOOGLE_OAUTH_ACCESS_TOKEN: '' });
      assert.match(output, /Before you deploy:.*which europe-north1 does not have/s);
      assert.match(output, /Plan for an EMPTY project/);
      assert.match(output, /create {2}subscription billing-return/);
      assert.match(output, /:3: warning: Behind sorting, retry of billing loses the order/);
      assert.deepEqual(apis.strays, []);
      assert.equal(existsSync(STATE), false);
      rmSync(join(project.folder, '.pubsub-guarantees'), { recursive: true });
    });

    // This test leaves a Terraform state behind, which the next test reuses to deploy to a different project.
    test('a first apply that fails shows the error and saves its state', async () => {
      apis.resources.set('cloudresourcemanager/projects/unpaid', {
        projectId: 'unpaid',
        projectNumber: '456',
      });
      intercept = ({ method }) =>
        method === 'POST' ? failure(400, 'FAILED_PRECONDITION', 'Billing is not enabled.') : undefined;
      const config =
        'project: unpaid\nregion: us-east1\nalerts: { channels: [] }\nsubscribers: { other: { topic: sales } }\n';
      assert.match(await stops(config, { yes: true }), /Billing is not enabled.*terraform apply failed/s);
      assert.match(readState(), /"project": "unpaid"/);
    });
  },
);

describe('deploy applies the first plan, and afterwards stops at unsafe changes', needsProvider, () => {
  let first = '';
  before(async () => {
    const name = `${QUEUES}/delay`.replace('cloudtasks/', '');
    apis.resources.set(`${QUEUES}/delay`, { name, state: 'RUNNING', retryConfig: { maxAttempts: -1 } });
    const roles = 'projects/demo-project/roles/republisher_tasks';
    apis.resources.set(`iam/${roles}`, { name: roles, title: 'Left behind', stage: 'GA' });
    for (let day = 1; day <= 6; day++) {
      const envVariables = day === 1 ? {} : { ALLOWED_TOPICS: 'orders', DEAD_LETTER_TOPIC: 'lost' };
      const version = { id: `day-${day}`, createTime: `2020-01-0${day}T00:00:00Z`, envVariables };
      apis.resources.set(`${SERVICES}/republisher/versions/day-${day}`, version);
    }
    first = await deploys(DEPLOYED, { yes: true });
  });

  test('deploy applies the plan, runs the doctor and stores the Terraform state next to the config file', () => {
    assert.match(first, /Terraform state: pubsub-guarantees\.tfstate\n/);
    assert.match(
      first,
      /created topic orders.*doctor: demo-project.*as guarantees-app@.*PUBSUB_GUARANTEES='\{/s,
    );
    assert.match(readState(), /"name": "billing-return"/);
  });

  test('deploy imports the queue and the role that an earlier --destroy kept', () => {
    assert.match(first, /update {2}queue delay/);
    assert.match(readState(), /"role_id": "republisher_tasks"/);
  });

  test("deploy keeps four old republisher versions and the user's own App Engine version", () => {
    const days = [...apis.resources.keys()].flatMap((key) => /versions\/day-(\d)$/.exec(key)?.[1] ?? []);
    assert.deepEqual(days, ['1', '3', '4', '5', '6']);
  });

  test('deploy --destroy stops if the config file names a different project than the deployment', async () => {
    const options = { destroy: true, input: 'unpaid\n' } as const;
    assert.match(
      await stops(DEPLOYED.replace('demo-project', 'unpaid'), options),
      /set `project: demo-project`/,
    );
  });

  test('deploy reports every unsafe change and applies nothing, even if its working folder was deleted', async () => {
    rmSync(join(project.folder, '.pubsub-guarantees'), { recursive: true });
    const state = readState();
    const output = await stops(UNSAFE, { yes: true, retire: ['renamed'] });
    assert.match(output, /Function "ledger" changes its kind from fifo to dedup/);
    assert.match(output, /Subscriber "billing" loses `later`.*\n.*"billing" loses `inOrder`/);
    assert.match(output, /Subscriber "mover" changes its source from "orders" to "unique"/);
    assert.match(
      output,
      /with: --accept ledger --retire renamed --retire billing --accept billing --retire mover\n/,
    );
    assert.equal(readState(), state);
  });

  test(
    'prevent_destroy and --check-plan reject unsafe changes if you run Terraform yourself',
    fullOnly,
    async () => {
      // Reuse the Terraform root module that the previous test generated from the unsafe config file.
      const terraform = 'terraform -chdir=.pubsub-guarantees/deploy/pubsub-guarantees/terraform';
      await assert.rejects(shell(`${terraform} plan -out=plan.out`), /prevent_destroy/);
      await shell(`${terraform} show -json plan.out >plan.json`);
      await assert.rejects(
        shell(`"${process.execPath}" "${CLI}" deploy --check-plan plan.json`),
        /"renamed" is removed or renamed.*"billing" loses `later`/s,
      );
    },
  );

  test(
    'a dry run leaves the Terraform state unchanged, and redeploying the same file changes nothing',
    fullOnly,
    async () => {
      const state = readState();
      const output = await deploys(`${DEPLOYED}  audit: { topic: orders, later: false }\n`, { dryRun: true });
      assert.match(output, /create {2}subscription audit\n/);
      assert.equal(readState(), state);
      assert.match(await deploys(DEPLOYED, { yes: true }), /No changes\..*PUBSUB_GUARANTEES=/s);
    },
  );

  test(
    'deploy needs --accept for edits that can harm the streams of a function or subscriber',
    fullOnly,
    async () => {
      const edited = DEPLOYED.replace('kind: fifo', 'kind: fifo, env: { ORDER_SCOPE: consumer }').replace(
        'orders, later: true',
        'orders, later: true, inOrder: true',
      );
      const output = await stops(edited, { dryRun: true });
      assert.match(
        output,
        /`inOrder` of "mover".*`env.ORDER_SCOPE` of "ledger".*: --accept mover --accept ledger\n/s,
      );
      await deploys(edited, { dryRun: true, accept: ['mover', 'ledger'] });
    },
  );

  for (const [change, config, explanation] of [
    ['a removed subscriber', DEPLOYED.replace(/ {2}mover.*/, ''), /Subscriber "mover" is removed or renamed/],
    ['a renamed subscriber', DEPLOYED.replace('mover', 'shaker'), /Subscriber "mover" is removed or renamed/],
    ['a removed function', DEPLOYED.replace(/ {2}ledger.*/, ''), /Function "ledger" is removed or renamed/],
    ['another source', DEPLOYED.replace('from: orders', 'from: sales'), /"renamed" changes its source/],
    [
      'a new filter and ordering',
      DEPLOYED.replace('to: unique', "to: unique, filter: 'attributes:a'").replace(
        'orders, later: true',
        'orders, later: false, orderingKeys: true',
      ),
      /"renamed" changes its filter from none to `attributes:a`.*"mover" gains `orderingKeys`/s,
    ],
    ['a removed topic', DEPLOYED.replaceAll('unique', 'other'), /--retire topics\/unique/],
    ['another region', DEPLOYED.replace('europe-west1', 'us-east1'), /The region changes/],
    ['another prefix', `${DEPLOYED}database: { prefix: other }`, /The prefix changes/],
    ['another database', `${DEPLOYED}database: { name: other }`, /The database changes/],
    ['a released database', `${DEPLOYED}database: { existing: true }`, /database.* is destroyed/],
  ] as const) {
    test(
      `deploy stops and explains the unsafe change if the config file has ${change}`,
      fullOnly,
      async () => {
        assert.match(await stops(config, { yes: true }), explanation);
      },
    );
  }

  test(
    'deploy reports a missing Terraform state file instead of overwriting existing resources',
    fullOnly,
    async (t) => {
      renameSync(STATE, `${STATE}.away`);
      t.after(() => renameSync(`${STATE}.away`, STATE));
      assert.match(
        await stops(DEPLOYED, { yes: true }),
        /not in the Terraform state.*subscriptions\/billing.*is lost/s,
      );
    },
  );

  test(
    'deploy accepts a new Terraform backend only after the state has been migrated to it',
    fullOnly,
    async (t) => {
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
    },
  );

  test('deploy applies unsafe changes if --retire and --accept name every affected consumer', async () => {
    const output = await deploys(UNSAFE, {
      yes: true,
      retire: ['renamed,billing', 'mover'],
      accept: ['ledger', 'billing'],
    });
    assert.match(output, /The doctor skips your stores.*doctor: demo-project/s);
    assert.match(output, /Accepted with --retire:.*Function "renamed" is removed or renamed/s);
    assert.doesNotMatch(readState(), /renamed-push/);
    assert.match(readState(), /"name": "new-name-push"/);
    assert.deepEqual(apis.strays, []);
  });

  test('deploy keeps the queue "wake" after the last fifo function is retired', () => {
    assert.ok(apis.resources.has(`${QUEUES}/wake`));
    assert.match(readState(), /"name": "wake"/);
  });

  test(
    'deploy adds a debounce policy without --retire, but requires --retire to remove it',
    fullOnly,
    async () => {
      const config = (policy: string) =>
        `${UNSAFE.replace('functions:', `functions:\n  quiet: { kind: delay, from: orders, to: unique${policy} }`)}  index: { topic: orders, later: false${policy} }\n`;
      const debounce = ', debounce: { key: body:/id, wait: 1s, maxWait: 1m }';
      await deploys(config(''), { yes: true });
      assert.match(
        await deploys(config(debounce), { yes: true, accept: ['quiet'] }),
        /create {2}subscription quiet-return/,
      );
      assert.match(
        await stops(config(''), { yes: true }),
        /"quiet" loses `debounce`.*"index" loses `debounce`/s,
      );
      await deploys(config(''), { yes: true, retire: ['quiet', 'index'], accept: ['quiet', 'index'] });
      assert.doesNotMatch(readState(), /quiet-return/);
    },
  );
});
