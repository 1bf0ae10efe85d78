import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { loadConfig } from '../config/index.ts';
import { checkRegion, type ListLocations } from './regions.ts';

const folder = mkdtempSync(join(tmpdir(), 'regions-'));
after(() => rmSync(folder, { recursive: true }));

async function check(region: string, rest: string, listLocations?: ListLocations) {
  const file = join(folder, 'shop.yaml');
  writeFileSync(file, `project: my-shop\nregion: ${region}\n${rest}\n`);
  return checkRegion({ ...loadConfig(file), project: 'my-shop', region }, listLocations);
}

const LATER = 'subscribers: { billing: { topic: orders, later: true } }';
const withFunction = (settings: string) => `functions: { ledger: { from: orders, to: unique, ${settings} } }`;

for (const [feature, file, services] of [
  ['a delay', LATER, 'Cloud Tasks and App Engine'],
  ['a delay on Cloud Run', `${LATER}\nrepublisher: { image: images/republisher }`, 'Cloud Tasks'],
  ['a fifo function', withFunction('kind: fifo'), 'Cloud Tasks and Cloud Scheduler'],
  ['an outbox', withFunction('kind: dedup, env: { OUTBOX: "on" }'), 'Cloud Scheduler'],
] as const) {
  test(`checkRegion rejects a config that uses ${feature} in a region without ${services}`, async () => {
    await assert.rejects(
      check('europe-north1', file),
      new RegExp(`shop.yaml:2: this file needs ${services}, which europe-north1 .* europe-west1, `),
    );
    await check('europe-west1', file);
  });
}

test('checkRegion accepts any region if the config needs only functions, Desk, Pub/Sub and Firestore', async () => {
  const subscriber = 'subscribers: { billing: { topic: orders, once: true, inOrder: true } }';
  await check('europe-north1', `${withFunction('kind: dedup')}\n${subscriber}`);
});

test('checkRegion accepts a fifo function in the regions that have Cloud Tasks but no App Engine', async () => {
  for (const region of ['asia-south2', 'me-central1', 'me-central2', 'northamerica-northeast2', 'us-south1'])
    await check(region, withFunction('kind: fifo'));
});

test('checkRegion advises Cloud Run if a region lacks only App Engine, and then accepts the region', async () => {
  const advice = 'republisher: { platform: cloud-run }';
  await assert.rejects(check('northamerica-northeast2', LATER), new RegExp(`needs App Engine, .*${advice}`));
  await check('northamerica-northeast2', `${LATER}\n${advice}`);
});

test('the error for an unsupported region suggests only regions that have every required service', async () => {
  await assert.rejects(
    check('europe-west4', withFunction('kind: fifo')),
    /needs Cloud Tasks, .* one of: europe-central2, europe-west1, europe-west2, europe-west3, europe-west6\./,
  );
});

test("checkRegion accepts a region missing from its built-in lists if Google's location APIs list it", async () => {
  await check('europe-west4', LATER, async () => ['europe-west4']);
  await assert.rejects(
    check('europe-west4', LATER, async (api) => (api === 'cloudtasks' ? ['europe-west4'] : undefined)),
    /needs App Engine, .*gcloud services enable appengine.googleapis.com --project=my-shop/s,
  );
});
