/** The Firebase recipe inside the TypeScript template of `firebase init`, run by firebase-tools' emulators. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { Firestore } from '@google-cloud/firestore';
import { PubSub } from '@google-cloud/pubsub';
import { until } from 'pubsub-guarantees-emulator';
import { freePorts } from '../../../emulator/src/free-ports.ts';
import { findOfficial } from 'pubsub-guarantees-emulator/official';
import { fullOnly } from '../../../shared/src/fixtures/depth.ts';
import { startFirebase } from '../../../emulator/src/official/firebase-fixture.ts';
import { createFirebaseProject } from './firebase-project.ts';
import { ROOT, run } from './project.ts';

const projectId = 'demo-project';

async function configureEmulators(folder: string): Promise<Readonly<{ pubsub: string; firestore: string }>> {
  const names = ['pubsub', 'firestore', 'functions', 'eventarc', 'tasks', 'hub', 'logging'];
  const ports = await freePorts(names.length);
  const emulators = Object.fromEntries(
    names.map((name, index) => [name, { host: '127.0.0.1', port: ports[index] }]),
  );
  const config = { functions: { source: '.' }, emulators: { ...emulators, ui: { enabled: false } } };
  writeFileSync(join(folder, 'firebase.json'), JSON.stringify(config));
  return { pubsub: `127.0.0.1:${ports[0]}`, firestore: `127.0.0.1:${ports[1]}` };
}

for (const admin of [13, 14]) {
  test(
    `the Firebase example builds and runs on the Firebase emulators with firebase-admin ${admin}`,
    admin === 13 ? {} : fullOnly,
    async (t) => {
      const folder = await createFirebaseProject(t, admin);
      if (folder === undefined) return;

      const official = findOfficial();
      if (!official.ok) return t.skip(official.missing);
      const hosts = await configureEmulators(folder);
      const pubsub = new PubSub({ projectId, apiEndpoint: hosts.pubsub });
      const firestore = new Firestore({ projectId, host: hosts.firestore, ssl: false });
      t.after(() => Promise.all([pubsub.close(), firestore.terminate()]));
      const output = await startFirebase(
        t,
        official,
        join(ROOT, 'emulator/firebase/node_modules/.bin/firebase'),
        folder,
      );
      const waitFor = (look: () => unknown): Promise<unknown> => until(look, output, 200);
      const read = async (account: string, field: string): Promise<unknown> =>
        (await firestore.doc(`accounts/${account}`).get()).get(field);
      /** Publishes a message and waits until the function has finished with it. */
      const call = async (
        name: string,
        topic: string,
        json: object,
        attributes: Record<string, string>,
      ): Promise<void> => {
        // Also match "Request to function failed". It is the only line logged if the emulator kills a failed function
        // before it responds.
        const ended = new RegExp(`Finished "us-central1-${name}"|Request to function failed`);
        const finished = (): number => output().split(ended).length;
        const before = finished();
        await pubsub.topic(topic).publishMessage({ json, attributes });
        await waitFor(() => finished() > before);
      };

      await t.test('a Firestore event reaches its handler with its subject and time', async () => {
        await firestore.doc('accounts/a').create({ cents: 0 });
        await waitFor(async () => !(await firestore.collection('audit').get()).empty);
        const [entry] = (await firestore.collection('audit').get()).docs;
        assert.equal(entry?.get('subject'), 'documents/accounts/a');
        assert.ok(Date.parse(entry?.get('time')) > 0);
      });

      await t.test('the Firebase function handles two messages with the same dedupId only once', async () => {
        for (const _publish of ['first', 'duplicate']) {
          await call('book', 'orders', { account: 'a', cents: 100 }, { dedupId: 'order-1' });
          assert.equal(await read('a', 'cents'), 100, output());
        }
        assert.doesNotMatch(output(), /failed on message/);
      });

      await t.test(
        'a Firebase function fails if its handler throws, and handles the message when it is sent again',
        async () => {
          const order = [{ account: 'b', cents: 5 }, { dedupId: 'order-2' }] as const;
          await call('book', 'orders', ...order);
          await waitFor(() => /functions: .*book failed on message.*retry: true/s.test(output()));
          await waitFor(() =>
            output().includes('Your function was killed because it raised an unhandled error'),
          );
          // Create the missing account and publish the message again, because the Firebase emulator never redelivers.
          await firestore.doc('accounts/b').create({ cents: 0 });
          // The emulator can send the first copy to the process that it is still killing.
          await waitFor(async () => (await call('book', 'orders', ...order), read('b', 'cents')));
          assert.equal(await read('b', 'cents'), 5, output());
        },
      );

      await t.test('the scheduled sweep retries an ordered message whose handler failed', async () => {
        await call(
          'ledger',
          'entries',
          { account: 'c', entry: 'second' },
          { sequenceKey: 'k', sequence: '2' },
        );
        await call(
          'ledger',
          'entries',
          { account: 'a', entry: 'first' },
          { sequenceKey: 'k', sequence: '1' },
        );
        assert.deepEqual(await read('a', 'entries'), ['first'], output());
        await firestore.doc('accounts/c').create({});
        assert.equal(await read('c', 'entries'), undefined);
        // Run the scheduled function directly, because the Firebase emulator has no scheduler.
        const sweep = ['-e', "require('./lib').sweepLedger.run({})"];
        const variables = { FIRESTORE_EMULATOR_HOST: hosts.firestore, GCLOUD_PROJECT: projectId };
        await waitFor(
          async () => (await run(folder, process.execPath, sweep, variables), read('c', 'entries')),
        );
        assert.deepEqual(await read('c', 'entries'), ['second']);
      });
    },
  );
}
