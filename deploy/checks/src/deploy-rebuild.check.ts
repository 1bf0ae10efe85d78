/** Runs `deploy --rebuild` with Google's provider. The tests share one deployment, which has every kind of image. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { type UserProject, userProject } from './deploy-command/user-project.ts';
import { type Call, failure, lastPart, listOf, objectOf, stringOf } from './google/call.ts';
import { googleApis, needsProvider } from './google/server.ts';

const PROJECT = 'projects/demo-project';
const ACCOUNT = 'shop-runtime@demo-project.iam.gserviceaccount.com';
const SECRET = `${PROJECT}/secrets/database-url`;
const SHOP = `run/${PROJECT}/locations/europe-west1/services/shop`;
const IMAGES = ['desk', 'proxy', 'republisher', 'services'];
const CONFIG = `project: demo-project
region: europe-west1
alerts: false
serviceAccount: ${ACCOUNT}
republisher: { platform: cloud-run }
desk: { users: [on-call@demo-project.appspotmail.com] }
stores: { postgres: { secret: database-url, migrate: true } }
subscribers: { billing: { topic: orders, later: true } }
services:
  shop: { command: node main.mjs, public: true }
  relay: { command: node main.mjs, alwaysOn: true }
  billing-in: { url: "https://billing.example/push", subscribers: [billing] }
`;
const FILES = {
  'main.mjs': '',
  'package.json': '{ "type": "module", "dependencies": { "pg": "8", "pubsub-guarantees": "*" } }',
  'package-lock.json': '{ "packages": { "node_modules/pg": {}, "node_modules/pubsub-guarantees": {} } }',
};

const isBuild = ({ path }: Call): boolean => path.endsWith('builds:submit');
const isMigration = ({ path }: Call): boolean => path.endsWith(':run');
const isRelease = ({ api, method }: Call): boolean => api === 'run' && method === 'PATCH';
/** Ignores the stored description, which every deployment writes. */
const isWrite = ({ method, path }: Call): boolean =>
  method !== 'GET' && !/(:get\w+|:test\w+|:list|\/description)$/.test(path);

let failsNextRelease = false;
const apis = await googleApis(
  (call) => {
    if (!failsNextRelease || !isRelease(call) || lastPart(call.path) !== 'shop') return undefined;
    failsNextRelease = false;
    return failure(400, 'FAILED_PRECONDITION', 'Permission denied on secret database-url.');
  },
  { settled: true },
);
const project = await userProject(apis.environment, { sleep: '#!/bin/sh\n' });
after(async () => Promise.all([project.close(), apis.close()]));

async function deploy(expected: number, options: Parameters<UserProject['deploy']>[1]) {
  const start = apis.calls.length;
  const { code, output } = await project.deploy(CONFIG, options);
  assert.equal(code, expected, output);
  return { output, writes: apis.calls.slice(start).filter(isWrite) };
}

/** Returns the built images that the services and worker pools run. */
const runningImages = (): ReadonlySet<string> =>
  new Set(
    [...apis.resources]
      .filter(([key]) => /^run\/.*\/(services|workerPools)\/[\w-]+$/.test(key))
      .flatMap(([, { template }]) => listOf(objectOf(template)['containers']))
      .map(({ image }) => stringOf(image))
      .filter((image) => image.includes('/pubsub-guarantees/')),
  );

describe('deploy --rebuild', needsProvider, () => {
  before(async () => {
    for (const [name, text] of Object.entries(FILES)) writeFileSync(join(project.folder, name), text);
    const account = `${PROJECT}/serviceAccounts/${ACCOUNT}`;
    apis.resources.set(`iam/${account}`, { name: account, email: ACCOUNT });
    apis.resources.set(`secretmanager/${SECRET}`, { name: SECRET });
    apis.resources.set(`secretmanager/${SECRET}/versions/1`, {
      name: `${SECRET}/versions/1`,
      state: 'ENABLED',
    });
    await deploy(0, { yes: true });
  });

  test('a dry run names the images and starts no build', async () => {
    const { output, writes } = await deploy(0, { rebuild: true, dryRun: true });
    assert.deepEqual(output.match(/(?<=build +image )\w+/g)?.toSorted(), IMAGES);
    assert.deepEqual(writes, []);
  });

  test('builds, migrates and releases once, even if a transient error causes another plan', async () => {
    const oldImages = runningImages();
    failsNextRelease = true;
    const { output, writes } = await deploy(0, { rebuild: true, yes: true });
    assert.match(output, /Planning the rest/);
    const built = writes
      .filter(isBuild)
      .map(({ body }) => lastPart(stringOf(body['imageUri'])).replace(/:.*/, ''));
    assert.deepEqual(built.toSorted(), IMAGES);
    assert.equal(writes.filter(isMigration).length, 1);
    assert.equal(runningImages().size, IMAGES.length);
    assert.deepEqual(
      [...runningImages()].filter((image) => oldImages.has(image)),
      [],
    );
    assert.deepEqual(
      writes.filter((call) => !isBuild(call) && !isMigration(call) && !isRelease(call)),
      [],
    );
  });

  test('leaves the next plan empty', async () => {
    assert.match((await deploy(0, { dryRun: true })).output, /No changes\./);
  });

  test('stops before any change if a service is rolled back', async () => {
    const traffic = [
      { type: 'TRAFFIC_TARGET_ALLOCATION_TYPE_REVISION', revision: 'shop-00001', percent: 100 },
    ];
    apis.resources.set(SHOP, { ...apis.resources.get(SHOP), traffic, trafficStatuses: traffic });
    const { output, writes } = await deploy(1, { rebuild: true, yes: true });
    assert.match(output, /shop is rolled back.*update-traffic shop --to-latest/s);
    assert.deepEqual(writes, []);
  });
});
