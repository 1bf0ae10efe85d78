/** Tests `deploy --adopt` with Terraform, Google's provider and fake Google APIs. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { fullOnly } from 'pubsub-guarantees/src/fixtures/depth.ts';
import { userProject } from './deploy-command/without-desk.ts';
import { invalid } from './google/call.ts';
import { googleApis, needsProvider } from './google/server.ts';

const CONFIG = `project: demo-project
region: europe-west1
deployment: audit
alerts: false
topics: { orders: { project: shop-core } }
subscribers: { trail: { topic: orders, subscription: Orders_To+Audit } }
services: { worker: { command: node main.mjs, image: example.com/worker, subscribers: [trail] } }
`;
const TOPIC = 'projects/shop-core/topics/orders';
const NAME = 'projects/demo-project/subscriptions/Orders_To+Audit';
const KEPT = {
  name: NAME,
  topic: TOPIC,
  messageRetentionDuration: '1209600s',
  retainAckedMessages: true,
  labels: { team: 'audit' },
};
const ADOPT = { yes: true, adopt: ['Orders_To+Audit'] } as const;

let rejectsUpdate = true;
const apis = await googleApis(
  ({ method, path }) =>
    rejectsUpdate && method === 'PATCH' && path === NAME ? invalid('Interrupted.') : undefined,
  { settled: true },
);
// Stubs `sleep`, which the Terraform modules use to wait for new APIs.
const project = await userProject(apis.environment, { sleep: '#!/bin/sh\n' });
after(async () => Promise.all([project.close(), apis.close()]));

apis.resources.set('cloudresourcemanager/projects/shop-core', { projectId: 'shop-core' });
apis.resources.set(`pubsub/${TOPIC}`, { name: TOPIC });
apis.resources.set(`pubsub/${NAME}`, {
  ...KEPT,
  ackDeadlineSeconds: 10,
  expirationPolicy: { ttl: '2678400s' },
  pushConfig: {},
});

async function exitsWith(expected: number, ...args: Parameters<typeof project.deploy>): Promise<string> {
  const { code, output } = await project.deploy(...args);
  assert.equal(code, expected, output);
  return output;
}

describe("adopting a subscription on another project's topic", {
  skip: needsProvider.skip || fullOnly.skip,
}, () => {
  test('the plan shows each changed setting and the consequences', async () => {
    const output = await exitsWith(1, CONFIG, ADOPT);
    assert.match(output, /^ {2}ack_deadline_seconds: 10 -> 600$/m);
    assert.match(output, /^ {2}expiration_policy.ttl: 2678400s -> none$/m);
    assert.match(output, /^ {2}push_config.push_endpoint: none -> https:\S+=Orders_To%2BAudit$/m);
    assert.match(output, /--destroy` deletes this subscription.*Stop its pull workers.*Interrupted/s);
  });

  test('the same command finishes an interrupted adoption, and keeps the retention and labels', async () => {
    rejectsUpdate = false;
    await exitsWith(0, CONFIG, ADOPT);
    assert.partialDeepStrictEqual(apis.resources.get(`pubsub/${NAME}`), { ...KEPT, ackDeadlineSeconds: 600 });
  });

  test("Desk gets the topic's full name, and the service gets its ID", () => {
    const file = join(project.folder, '.pubsub-guarantees/deploy/pubsub-guarantees/guarantees.json');
    assert.partialDeepStrictEqual(JSON.parse(readFileSync(file, 'utf8')), {
      app: { subscribers: { trail: { topic: TOPIC } } },
    });
    const service = apis.resources.get('run/projects/demo-project/locations/europe-west1/services/worker');
    assert.match(JSON.stringify(service), /\\"topic\\":\\"orders\\"/);
  });

  test('the next plan is empty, with and without --adopt', async () => {
    for (const adopt of [['trail'], []])
      assert.match(await exitsWith(0, CONFIG, { dryRun: true, adopt }), /No changes/);
  });

  test('--retire does not let a subscriber exchange its subscription for an adopted one', async () => {
    apis.resources.set(`pubsub/${NAME}2`, { ...KEPT, name: `${NAME}2` });
    const options = { yes: true, adopt: ['trail'], retire: ['trail'] } as const;
    assert.match(
      await exitsWith(1, CONFIG.replace('Audit', 'Audit2'), options),
      /without replacing a subscription/,
    );
  });

  test("nothing was deleted, and the topic's project got only the permission test", () => {
    assert.deepEqual(
      apis.calls.filter(({ method }) => method === 'DELETE'),
      [],
    );
    const foreignPaths = apis.calls
      .map(({ path }) => path)
      .filter((path) => /shop-core|topics\/orders/.test(path));
    assert.deepEqual(new Set(foreignPaths), new Set([`${TOPIC}:testIamPermissions`]));
    assert.deepEqual(apis.strays, []);
  });
});
