/** Tests the waits for a new database and a new push account, with the real Terraform and gcloud. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { fullOnly } from 'pubsub-guarantees/src/fixtures/depth.ts';
import { userProject } from './deploy-command/user-project.ts';
import { type Call, failure, invalid, type Reply } from './google/call.ts';
import { googleApis, needsGcloud, needsProvider } from './google/server.ts';
import { outputOf } from './plans.ts';
import { assertOrder, initRoot, ROOT, runStackPlan } from './stack/root.ts';
import { terraform } from './terraform.ts';

const CONFIG = `project: demo-project
region: europe-west1
alerts: false
desk: true
functions: { once: { kind: dedup, from: raw, to: clean } }
subscriptions: { invoices: { topic: clean } }
`;

const DENIED = failure(403, 'PERMISSION_DENIED', 'The caller does not have permission');

/**
 * Each pattern matches `METHOD PATH BODY`. The replies are from
 * https://github.com/hashicorp/terraform-provider-google/issues/21577 and https://github.com/hashicorp/terraform/issues/30389
 */
const REFUSALS: readonly (readonly [RegExp, Reply])[] = [
  [/^(GET|PATCH) \S+\/fields\/expiresAt /, DENIED],
  [/^POST \S+\/backupSchedules /, DENIED],
  [/^POST \S+\/backupSchedules /, DENIED],
  [
    /^POST \S+\/backupSchedules /,
    failure(409, 'ABORTED', 'There are concurrent database changes, please try again.'),
  ],
  [
    /^(PUT|PATCH) \S+\/subscriptions\/.*oidcToken/,
    invalid(
      'You have passed an invalid argument to the service (argument=PushConfig::oidc_token::service_account_email).',
    ),
  ],
];

describe('a first deployment', { concurrency: true }, () => {
  for (const [tool, options, needs] of [
    ['Terraform', {}, needsProvider],
    ['gcloud', { with: 'gcloud' }, { skip: fullOnly.skip || needsGcloud.skip }],
  ] as const) {
    test(`deploy with ${tool} outlasts the refusals of a new database and push account`, needs, async (t) => {
      const refusals = [...REFUSALS];
      const refuseOnce = ({ method, path, body }: Call): Reply | undefined => {
        const index = refusals.findIndex(([call]) => call.test(`${method} ${path} ${JSON.stringify(body)}`));
        return index < 0 ? undefined : refusals.splice(index, 1)[0]?.[1];
      };
      const apis = await googleApis(refuseOnce, { settled: true });
      const project = await userProject(apis.environment, { sleep: '#!/bin/sh\n' });
      t.after(async () => Promise.all([project.close(), apis.close()]));
      const { code, output } = await project.deploy(CONFIG, { ...options, yes: true });
      assert.deepEqual([code, refusals, apis.strays], [0, [], []], output.slice(-3_000));
      assert.ok([...apis.resources.keys()].some((key) => key.includes('/backupSchedules/')));
    });
  }

  test(
    "the stack module waits before it uses the database and Desk's push account",
    needsProvider,
    async (t) => {
      const there = (await terraform())!;
      t.after(async () => there.close());
      outputOf(await initRoot(there));
      outputOf(await runStackPlan(there, CONFIG));
      const output = outputOf(await there.run(ROOT, 'apply', '-no-color', '-input=false', 'plan.out'));
      assertOrder(output, 'firestore_database', 'terraform_data.database', 'firestore_field');
      assertOrder(
        output,
        'service_account.worker_push',
        'terraform_data.worker_push',
        'subscription.dead_letters',
      );
    },
  );
});
