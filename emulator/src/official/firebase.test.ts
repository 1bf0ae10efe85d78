/**
 * `npm test -- --job firebase`: runs the toolkit alongside `firebase emulators:start`, as described in
 * emulator/firebase/README.md. The test is skipped if firebase-tools or Google's emulators are not installed. It uses
 * the ports in firebase.json.
 */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { Firestore } from '@google-cloud/firestore';
import { PubSub } from '@google-cloud/pubsub';
import { ready, run } from '../stack/cli-fixture.ts';
import { DEFAULT_PROJECT } from '../services.ts';
import { until } from '../until.ts';
import { findOfficial } from './find.ts';
import { startFirebase } from './firebase-fixture.ts';

const PROJECT_FOLDER = fileURLToPath(new URL('../../firebase/', import.meta.url));
const FIREBASE_CLI_PATH = `${PROJECT_FOLDER}node_modules/.bin/firebase`;
const DELAY_SECONDS = 2;

void test('a Firebase function gets messages that the toolkit has delayed, ordered and de-duplicated', async (t) => {
  if (!existsSync(FIREBASE_CLI_PATH))
    return t.skip('firebase-tools is not installed: npm ci --prefix emulator/firebase');
  const officialEmulators = findOfficial();
  if (!officialEmulators.ok) return t.skip(officialEmulators.missing);
  process.env['METADATA_SERVER_DETECTION'] = 'none';
  const firebaseOutput = await startFirebase(t, officialEmulators, FIREBASE_CLI_PATH, PROJECT_FOLDER);
  process.env['PUBSUB_EMULATOR_HOST'] = '127.0.0.1:8690';
  process.env['FIRESTORE_EMULATOR_HOST'] = '127.0.0.1:8691';
  const toolkit = run(t, ['--toolkit', '--external', '--json', '--port-base', '0']);
  await ready(toolkit);
  const pubsub = new PubSub({ projectId: DEFAULT_PROJECT });
  const firestore = new Firestore({ projectId: DEFAULT_PROJECT });
  t.after(() => Promise.all([pubsub.close(), firestore.terminate()]));
  const publish = (text: string, attributes: Record<string, string>): Promise<string> =>
    pubsub.topic('pipeline-in').publishMessage({ data: Buffer.from(text), attributes });
  // Waits for `count` messages and returns them sorted by message ID. Google's emulator assigns the IDs in publish
  // order.
  const waitForArrivals = async (count: number) => {
    const readArrivals = async () => (await firestore.collection('arrivals').get()).docs;
    await until(
      async () => (await readArrivals()).length >= count,
      () => `${count} messages have arrived\n${firebaseOutput()}\n${toolkit.err()}`,
    );
    return (await readArrivals()).toSorted((a, b) => Number(a.id) - Number(b.id));
  };

  await publish('once', { dedupId: 'order-1' });
  await publish('once', { dedupId: 'order-1' });
  await waitForArrivals(1);
  await publish('second', { sequenceKey: 'customer-7', sequence: '2' });
  await publish('first', { sequenceKey: 'customer-7', sequence: '1' });
  await waitForArrivals(3);
  const dueMs = Date.now() + DELAY_SECONDS * 1_000;
  await publish('later', { deliverAt: new Date(dueMs).toISOString() });

  const arrivals = await waitForArrivals(4);
  assert.deepEqual(
    arrivals.map((each) => each.get('text')),
    ['once', 'first', 'second', 'later'],
  );
  assert.ok((arrivals[3]?.createTime.toMillis() ?? 0) >= dueMs, 'the delayed message is not early');
});
