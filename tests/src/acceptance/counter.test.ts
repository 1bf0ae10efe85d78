/** Runs both steps against the local stack of each route's config file, and against deployments that break them. */
import assert from 'node:assert/strict';
import { mkdtempDisposable, readFile, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { Firestore } from '@google-cloud/firestore';
import { until } from 'pubsub-guarantees-emulator';
import { parseDescription } from '#shared/desk/core/description.ts';
import { pubsubClient } from '#shared/publish/pubsub.ts';
import { startDevStack } from '../../../emulator/src/commands/dev/stack.ts';
import { loadConfig } from '../../../deploy/src/config/index.ts';
import { checkAbandonedRow, measureCounter } from './counter.ts';
import { DECLARED, Deployment } from './deployment.ts';

/** Starts only `fifo`, so that no other relay can publish a row. */
async function startFifo(t: TestContext, route: Deployment['route'], edit = (text: string) => text) {
  const resources = new AsyncDisposableStack();
  t.after(async () => resources.disposeAsync());
  const { path: folder } = resources.use(await mkdtempDisposable(join(tmpdir(), 'counter-')));
  const projectId = 'demo-project';
  const { path } = new Deployment(
    { project: projectId, region: 'us-central1', folder, route },
    true,
    t.signal,
  ).config;
  await writeFile(path, edit(await readFile(path, 'utf8')));
  const config = { ...loadConfig(path), project: projectId, region: 'us-central1' };
  const functions = Object.fromEntries(
    Object.entries(config.functions).filter(([, { kind }]) => kind === 'fifo'),
  );
  const stack = await startDevStack({ ...config, functions, subscribers: {} }, { log: () => {} });
  resources.defer(async () => stack.close());
  const { control, firestore: host, pubsub: emulatorHost } = stack.addresses;
  const pubsub = pubsubClient({ projectId, emulatorHost });
  resources.defer(async () => pubsub.close());
  const firestore = new Firestore({ projectId, databaseId: config.database.name, host, ssl: false });
  resources.defer(async () => firestore.terminate());
  const description = parseDescription(await (await fetch(`${control}/guarantees.json`)).text());
  const clients = { config, firestore, pubsub, desk: { description } };

  /** Ends the publisher's lease when the messages after the abandoned row are published. */
  const endLease = async (): Promise<void> => {
    const sent = firestore.collection(`${config.database.prefix}-outbox-rows`).where('expiresAt', '!=', null);
    await until(async () => (await sent.get()).size === 3, 'the messages a, c and d are sent');
    await stack.clock.advance(31_000);
  };
  const abandon = async (): Promise<string> =>
    (await Promise.all([checkAbandonedRow(clients, t.signal), endLease()]))[0];
  return { clients, abandon };
}

describe('the check of an abandoned row', { concurrency: true }, () => {
  for (const route of ['terraform', 'gcloud'] as const) {
    test(`passes with the config file for ${route}`, async (t) => {
      const { abandon } = await startFifo(t, route);
      assert.match(await abandon(), /All 5 messages arrived once and in order/);
    });
  }

  test('fails if the topic lacks the key outbox', async (t) => {
    const { clients } = await startFifo(t, 'terraform', (text) => text.replace('outbox: true', ''));
    await assert.rejects(
      checkAbandonedRow(clients, t.signal),
      /has no relay\. Check topics\.fifo-in\.outbox/,
    );
  });

  test('fails if the abandoned message does not arrive', async (t) => {
    const { clients, abandon } = await startFifo(t, 'gcloud');
    await clients.pubsub.subscription(DECLARED.subscription).delete();
    const options = { enableMessageOrdering: true, filter: 'attributes.sequence != "2"' };
    await clients.pubsub.createSubscription(DECLARED.topic, DECLARED.subscription, options);
    await assert.rejects(abandon(), /but got: a, c, d, e\./);
  });
});

test('the measurement of a shared counter reports its rate', async (t) => {
  const { clients } = await startFifo(t, 'gcloud');
  assert.match(await measureCounter(clients, t.signal), /100 messages on one counter at \d+\.\d messages\/s/);
});
