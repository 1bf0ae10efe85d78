/** Deploys two folders to one project, with Terraform, Google's provider and fake Google APIs. */
import assert from 'node:assert/strict';
import { copyFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { fullOnly } from 'pubsub-guarantees/src/fixtures/depth.ts';
import type { UserProject } from './deploy-command/user-project.ts';
import { userProject } from './deploy-command/without-desk.ts';
import { assertCallsDescribed } from './google/described-calls.ts';
import { googleApis, needsProvider } from './google/server.ts';

const COMMON = `project: demo-project
region: europe-west1
alerts: { channels: [] }
republisher: { createApp: true, service: republisher }
desk: { users: [on-call@demo-project.appspotmail.com] }
`;
/** No service runs `reports`, so the shop gets the account `guarantees-app`. */
const SHOP = `${COMMON}services: { shop: { command: node main.mjs, subscribers: [stock] } }
subscribers:
  reports: { topic: deliveries }
  stock: { topic: deliveries, inOrder: true, later: true }
`;
/** The shop owns the App Engine app and the other deployment owns the topic, so that the shop can be removed. */
const SUBSCRIBED_SHOP = `${SHOP}  shipping: { topic: orders, once: true }
topics: { orders: { existing: true } }
`;
const UNNAMED = `${COMMON}services: { mailer: { command: node main.mjs, subscribers: [receipts] } }
subscribers:
  receipts: { topic: orders, inOrder: true, later: true }
`;
const NAMED = `deployment: notifications\n${UNNAMED}`;
const YES = { yes: true } as const;
const DRY_RUN = { dryRun: true } as const;

const apis = await googleApis(undefined, { newProject: true });
after(async () => apis.close());

async function createFolder() {
  const project = await userProject(apis.environment, { sleep: '#!/bin/sh\n' });
  after(async () => project.close());
  for (const file of ['main.mjs', 'package.json']) writeFileSync(join(project.folder, file), '{}');
  writeFileSync(
    join(project.folder, 'package-lock.json'),
    '{ "packages": { "node_modules/pubsub-guarantees": {}, "node_modules/pg": {} } }',
  );
  const exitsWith = async (expected: number, ...args: Parameters<UserProject['deploy']>): Promise<string> => {
    const { code, output } = await project.deploy(...args);
    assert.equal(code, expected, output);
    return output;
  };
  return { exitsWith, state: join(project.folder, 'pubsub-guarantees.tfstate') };
}

const [shop, mail, stranger] = [await createFolder(), await createFolder(), await createFolder()];

describe('two deployments in one project', needsProvider, () => {
  test("every name that is unique in a project has the deployment's name or its hash", async () => {
    const stores =
      'stores: { network: default, redis: { create: true }, postgres: { create: true, migrate: true } }\n';
    const output = await stranger.exitsWith(0, NAMED + stores, DRY_RUN, { GOOGLE_OAUTH_ACCESS_TOKEN: '' });
    const names = [...output.matchAll(/^ {2}create .* (\S+[^)\n])$/gm)].map(([, name]) => name!);
    assert.deepEqual(
      [...new Set(names)]
        .filter((name) => !/^(mailer|receipts|orders|default$|database$)/.test(name))
        .toSorted(),
      [
        'delay-notifications',
        'demo-project-guarantees-sources-noti8bb6',
        'desk-noti8bb6-operate',
        'desk-noti8bb6-worker',
        'desk-noti8bb6-worker-push',
        'desk-noti8bb6-worker-sweep',
        'guarantees-app-noti8bb6',
        'guarantees-build-noti8bb6',
        'guarantees-notifications',
        'pubsub-guarantees-migrate-notifications',
        'pubsub-guarantees-notifications',
        'republisher-noti8bb6-dead-letters',
        'republisher-noti8bb6-run',
        'republisher-notifications',
        'wake-notifications',
      ],
    );
  });

  test('a second unnamed deployment is rejected before any change', fullOnly, async () => {
    await shop.exitsWith(0, SHOP, YES);
    const before = structuredClone(apis.resources);
    const output = await mail.exitsWith(1, UNNAMED, YES);
    assert.match(output, /serviceAccounts\/guarantees-build\n.*add `deployment: NAME`/s);
    assert.deepEqual(apis.resources, before);
  });

  test('with a name, both share a topic and have an empty second plan', fullOnly, async () => {
    assert.doesNotMatch(await mail.exitsWith(0, NAMED, YES), /Warning: .*deployment/);
    await shop.exitsWith(0, SUBSCRIBED_SHOP, YES);
    assert.match(await mail.exitsWith(0, NAMED, DRY_RUN), /No changes\./);
    assert.match(await shop.exitsWith(0, SUBSCRIBED_SHOP, DRY_RUN), /No changes\./);
  });

  test("the topic's owner sees the other subscription among the losses", fullOnly, async () => {
    assert.match(
      await mail.exitsWith(0, NAMED, { ...DRY_RUN, destroy: true }),
      /topic orders: .*\(shipping\)/,
    );
    assert.match(await mail.exitsWith(1, NAMED.replace('orders', 'sales'), YES), /nothing more: shipping\./);
  });

  test('a third deployment cannot take a name, an account or the republisher', fullOnly, async () => {
    const head = 'project: demo-project\nregion: europe-west1\ndeployment: audit\nalerts: false\n';
    const file = `${head}subscribers: { audit: { topic: events, later: true } }\n`;
    for (const [config, error] of [
      [
        `${head}subscribers: { receipts: { topic: events } }`,
        /subscriptions\/receipts \(deployment notifications\)/,
      ],
      [
        `${file}serviceAccount: guarantees-app@demo-project.iam.gserviceaccount.com`,
        /another deployment uses this account/,
      ],
      [
        `${file}republisher: { service: republisher-notifications }`,
        /is the republisher of another deployment/,
      ],
    ] as const)
      assert.match(await stranger.exitsWith(1, config, YES), error);
  });

  test("a file cannot change or destroy another deployment's state", fullOnly, async () => {
    copyFileSync(shop.state, stranger.state);
    assert.match(
      await stranger.exitsWith(1, NAMED, YES),
      /deployment name changes from none to "notifications"/,
    );
    const output = await stranger.exitsWith(1, NAMED, { destroy: true, input: 'demo-project\n' });
    assert.match(output, /belongs to the deployment without a name/);
  });

  test("after one is destroyed, the other's plan is still empty", fullOnly, async () => {
    await shop.exitsWith(0, SUBSCRIBED_SHOP, { destroy: true, input: 'demo-project\n' });
    const purges = apis.calls.flatMap(({ path }) => /queues\/(.*):purge$/.exec(path)?.[1] ?? []);
    assert.deepEqual(new Set(purges), new Set(['delay', 'wake']));
    assert.match(await mail.exitsWith(0, NAMED, DRY_RUN), /No changes\./);
  });

  test('a named deployment can take its own leftovers after --destroy', fullOnly, async () => {
    await mail.exitsWith(0, NAMED, { destroy: true, input: 'demo-project\n' });
    assert.doesNotMatch(await mail.exitsWith(0, NAMED, DRY_RUN), /create +queue/);
    // Before it deletes a bucket, the provider lists its caches with a trailing slash that Google does not describe.
    assertCallsDescribed(apis.calls.filter(({ path }) => !path.endsWith('/anywhereCaches/')));
    assert.deepEqual(apis.strays, []);
  });
});
