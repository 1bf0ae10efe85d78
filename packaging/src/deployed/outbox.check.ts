/** Applies a config file with a topic's `outbox`, and lets publishers abandon their rows under the resulting roles. */
import assert from 'node:assert/strict';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { status } from '@grpc/grpc-js';
import { until } from 'pubsub-guarantees-emulator';
import { needsProvider } from '../../../deploy/checks/src/google/server.ts';
import { outputOf } from '../../../deploy/checks/src/plans.ts';
import { initRoot, planStack } from '../../../deploy/checks/src/stack/root.ts';
import { terraform } from '../../../deploy/checks/src/terraform.ts';
import { needsOpenssl } from '../../../tests/src/deployed/certificates.ts';
import type { Started } from '../start-packaged.ts';
import { startDeployment } from './deployment.ts';
import { writePackages } from './packages.ts';

const SHOP = 'shop@my-shop.iam.gserviceaccount.com';
const APP = 'guarantees-app@demo-project.iam.gserviceaccount.com';

const CONFIG = `project: demo-project
region: europe-west1
database: { prefix: shop }
functions:
  parcels: { kind: fifo, from: parcels, to: parcels-sorted }
topics:
  parcels: { outbox: true, publishers: [${SHOP}] }
  audit: {}
`;

/** Serves /row/DATABASE, which commits a plain row without the library, and /transaction/TOPIC, which uses the library. */
const PUBLISHER = `import { createServer } from 'node:http';
import { FieldValue, Firestore } from '@google-cloud/firestore';
import { guarantees } from 'pubsub-guarantees/app';

const actions = {
  health: async () => 'ok',
  async row(databaseId) {
    await new Firestore({ projectId: 'demo-project', databaseId }).doc('shop-outbox-rows/first').create({
      topic: 'projects/demo-project/topics/parcels',
      data: 'plain',
      attributes: { sequenceKey: 'box', sequence: '1' },
      pendingAt: { s000: FieldValue.serverTimestamp() },
    });
    return 'committed';
  },
  async transaction(topic) {
    const app = guarantees();
    await app.transaction((transaction) => app.publish(topic, Buffer.from('node'), { transaction, sequenceKey: 'box' }));
  },
};
createServer(async (request, response) => {
  const [, action, name] = request.url.split('/');
  response.setHeader('connection', 'close');
  response.end(await actions[action](name).catch(String));
}).listen(process.env.PORT, '127.0.0.1');
`;

/** The publisher imports the library from this repository, which has no build. */
const FROM_SOURCE = { NODE_OPTIONS: '--conditions=source' };

const skip = needsProvider.skip || needsOpenssl.skip;

test("a topic's outbox lets its function publish the rows that publishers abandon", { skip }, async (t) => {
  await using resources = new AsyncDisposableStack();
  const there = resources.adopt((await terraform({ newProject: true }))!, (each) => each.close());
  outputOf(await initRoot(there));
  const plan = await planStack(there, CONFIG, 'apply');
  const packages = resources.adopt(await writePackages(), (each) => each.remove());
  const folder = join(packages.path, 'publisher');
  await mkdir(folder);
  await writeFile(join(folder, 'index.js'), PUBLISHER);

  const deployment = resources.use(
    await startDeployment(plan.resources, {
      // Kills the Node app between its commit and its publish.
      async injectFault({ method }, account) {
        if (method !== 'Publish' || account !== APP) return undefined;
        await app.signal('SIGKILL');
        return { code: status.UNAVAILABLE, reason: 'the caller was killed' };
      },
    }),
  );
  const parcels = await deployment.start('parcels', join(packages.path, 'functions'));
  const shop = await deployment.start('shop', folder, { program: { account: SHOP, env: FROM_SOURCE } });
  const env = { ...(plan.outputs['environment'] as Record<string, string>), ...FROM_SOURCE };
  const app: Started = await deployment.start('app', folder, { program: { account: APP, env } });

  assert.equal((await shop.post('/row/pubsub-guarantees', '')).text, 'committed');
  const plainAtMs = Date.now();
  await assert.rejects(app.post('/transaction/audit', ''), /fetch failed/);
  const killedAtMs = Date.now();

  /** Sweeps every two seconds, so Cloud Scheduler would add up to a minute to the reported delay. */
  const sweepUntil = async (topic: string, text: string, sinceMs: number): Promise<void> => {
    const sweep = async () => {
      await parcels.post('/sweep', '');
      // Rejects if the front has denied a call.
      await deployment.until(() => true);
      return deployment.published.find((each) => each.topic === topic && each.text === text);
    };
    const { timeMs } = await until(sweep, () => parcels.output(), 2_000);
    t.diagnostic(`${topic} received its message after ${Math.round((timeMs - sinceMs) / 1_000)} s`);
  };
  await t.test('a plain row arrives', async () => sweepUntil('parcels-sorted', 'plain', plainAtMs));
  await t.test("a Node app's row arrives on a topic without outbox", async () =>
    sweepUntil('audit', 'node', killedAtMs),
  );
  await t.test('the publisher cannot write to another database', async () => {
    assert.match((await shop.post('/row/other', '')).text, /PERMISSION_DENIED.* lacks datastore\.entities/);
  });
});
