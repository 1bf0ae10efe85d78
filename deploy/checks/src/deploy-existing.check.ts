/** Tests subscribers with `existing: true` with Terraform, Google's provider and fake Google APIs. */
import assert from 'node:assert/strict';
import { exec } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { promisify } from 'node:util';
import { fullOnly } from 'pubsub-guarantees/src/fixtures/depth.ts';
import { userProject } from './deploy-command/without-desk.ts';
import { googleApis, needsProvider } from './google/server.ts';
import type { JsonObject } from './module.ts';

const P = 'projects/demo-project';
const ACCOUNT = 'team-worker@demo-project.iam.gserviceaccount.com';
const HEAD = 'project: demo-project\nregion: europe-west1\ntopics: { tasks: { existing: true }, ours: {} }\n';
const ROOT = '.pubsub-guarantees/deploy/pubsub-guarantees/terraform';
const DESTROY = { destroy: true, input: 'demo-project\n' } as const;

async function startTeam(t: TestContext) {
  const apis = await googleApis(undefined, { settled: true });
  const project = await userProject(apis.environment, { sleep: '#!/bin/sh\n' });
  t.after(async () => Promise.all([project.close(), apis.close()]));
  const put = (path: string, role: string, fields: JsonObject = {}): void => {
    apis.resources.set(`pubsub/${P}/${path}`, { name: `${P}/${path}`, ...fields });
    apis.resources.set(`pubsub/${P}/${path}:policy`, {
      bindings: [{ role, members: [`serviceAccount:${ACCOUNT}`] }],
    });
  };
  put('topics/tasks', 'roles/pubsub.publisher');
  apis.resources.set(`iam/${P}/serviceAccounts/${ACCOUNT}`, { email: ACCOUNT });
  const env = { ...apis.environment, PATH: process.env['PATH'], CHECKPOINT_DISABLE: '1' };
  return {
    apis,
    put,
    readFile: (path: string) => readFileSync(join(project.folder, path), 'utf8'),
    policyOf: (path: string) => JSON.stringify(apis.resources.get(`pubsub/${P}/${path}:policy`) ?? {}),
    writesTo: (id: string) =>
      apis.calls.filter(
        ({ method, path }) => method !== 'GET' && path.split(':')[0] === `${P}/subscriptions/${id}`,
      ),
    shell: async (command: string) => promisify(exec)(command, { cwd: project.folder, env }),
    exitsWith: async (expected: number, ...args: Parameters<typeof project.deploy>): Promise<string> => {
      const { code, output } = await project.deploy(...args);
      assert.equal(code, expected, output);
      return output;
    },
  };
}

describe('existing subscriptions', { skip: needsProvider.skip || fullOnly.skip, concurrency: true }, () => {
  test("a trial leaves the team's subscriptions and publisher role unchanged", async (t) => {
    const { apis, put, readFile, policyOf, writesTo, exitsWith } = await startTeam(t);
    for (const id of ['api.work', 'mail']) {
      const deadLetterPolicy = { deadLetterTopic: `${P}/topics/${id}-dead-letters` };
      put(`subscriptions/${id}`, 'roles/pubsub.subscriber', { topic: `${P}/topics/tasks`, deadLetterPolicy });
    }
    const one = `${HEAD}alerts: { channels: [] }\nserviceAccount: ${ACCOUNT}\nsubscribers:\n  api.work: { topic: tasks, existing: true, once: true }\n`;
    const both = `${one}  mail: { topic: tasks, existing: true }\n`;
    const deployed = await exitsWith(0, both, { yes: true });

    await t.test('the printed environment.json has only the variables', () => {
      const variables = JSON.parse(readFile(/\S+environment\.json$/m.exec(deployed)![0])) as Record<
        string,
        string
      >;
      assert.deepEqual(Object.keys(variables), ['GOOGLE_CLOUD_PROJECT', 'PUBSUB_GUARANTEES']);
      assert.match(variables['PUBSUB_GUARANTEES']!, /"existing":true/);
    });

    await t.test('the backlog alert covers an existing subscription', () => {
      const alerts = [...apis.resources.values()].map((each) => JSON.stringify(each['conditions'] ?? []));
      assert.ok(
        alerts.some((each) => each.includes('oldest_unacked_message_age') && each.includes('\\"api.work\\"')),
      );
    });

    await t.test('a plan with another account names the role that the old one loses', async () => {
      const output = await exitsWith(0, both.replace('team-worker', 'new-worker'), { dryRun: true });
      assert.match(output, /team-worker@\S+ loses .*\n {2}roles\/pubsub.publisher on the topic tasks\n\n/);
    });

    await t.test(
      'deleting the dead-letter topic of a subscription that stays also needs --accept',
      async () => {
        assert.match(
          await exitsWith(1, one, { yes: true, retire: ['mail'] }),
          /--accept subscriptions\/mail/,
        );
        const output = await exitsWith(0, one, {
          yes: true,
          retire: ['mail'],
          accept: ['subscriptions/mail'],
        });
        assert.match(
          output,
          /Your subscription stays with its backlog.*mail stays, but .* mail-dead-letters/s,
        );
        assert.doesNotMatch(output, /api\.work stays|loses these roles/);
      },
    );

    await t.test(
      '--destroy keeps only the publisher role, even if the file no longer names the account',
      async () => {
        const output = await exitsWith(0, one.replace(/serviceAccount.*\n/, ''), DESTROY);
        assert.match(
          output,
          /Kept:.*the subscription api\.work,.*remove-iam-policy-binding tasks .*api\.work stays, but/s,
        );
        const policies = [...apis.resources].filter(
          ([key, value]) => key.endsWith(':policy') && JSON.stringify(value).includes(ACCOUNT),
        );
        assert.deepEqual(
          policies.map(([key]) => /([^/]+):policy/.exec(key)?.[1]),
          ['tasks', 'api.work', 'mail'],
        );
        assert.match(policyOf('topics/tasks'), /pubsub\.publisher/);
      },
    );

    await t.test('no call wrote to an existing subscription or its policy', () => {
      assert.notDeepEqual(writesTo('mail-return'), []);
      assert.deepEqual([...writesTo('api.work'), ...writesTo('mail'), ...apis.strays], []);
    });
  });

  test('a deployed subscription can be handed over and adopted again', async (t) => {
    const { policyOf, readFile, writesTo, shell, exitsWith } = await startTeam(t);
    const file = (keys: string) => `${HEAD}alerts: false
subscribers: { work: { topic: tasks, ${keys} } }
services: { puller: { command: node main.mjs, image: example.com/puller, alwaysOn: true, subscribers: [work] } }
`;
    const [managed, existing] = [file('orderingKeys: true'), file('orderingKeys: true, existing: true')];
    await exitsWith(0, file(''), { yes: true });

    await t.test("replacing a subscription restores the service's grant", async () => {
      await exitsWith(0, managed, { yes: true, retire: ['work'] });
      for (const id of ['work', 'work-return']) assert.match(policyOf(`subscriptions/${id}`), /puller-run@/);
    });
    const countWrites = () => ['work', 'work-return'].map((id) => writesTo(id).length);
    const writeCounts = countWrites();

    await t.test('--destroy is rejected before the handover', async () => {
      assert.match(await exitsWith(1, existing, DESTROY), /state still owns .*: work\./);
    });
    const rejection = await exitsWith(1, existing, { yes: true, retire: ['work'] });

    await t.test("prevent_destroy and --check-plan stop the team's own Terraform", async () => {
      await assert.rejects(shell(`terraform -chdir=${ROOT} plan -out=plan.out`), /prevent_destroy/);
      await shell(`terraform -chdir=${ROOT} show -json plan.out >plan.json`);
      const output = await exitsWith(1, existing, { checkPlan: 'plan.json', retire: ['work'] });
      assert.equal(/ state rm (.*)/.exec(output)?.[1], /previous\.tfstate (.*)/.exec(rejection)![1], output);
    });

    await t.test('after the printed command, deploy changes no subscription or grant', async () => {
      await shell(/^ {2}terraform .*/m.exec(rejection)![0]);
      await exitsWith(0, existing, { yes: true });
      assert.deepEqual(countWrites(), writeCounts);
    });

    await t.test('removing the key needs --adopt, which replaces no grant', async () => {
      assert.match(await exitsWith(1, managed, { yes: true }), /subscriptions\/work\n.*--adopt/s);
      await exitsWith(0, managed, { yes: true, adopt: ['work'] });
      assert.match(readFile(`${ROOT}/plan.txt`), /1 to import, .* 0 to destroy/);
    });
  });
});
