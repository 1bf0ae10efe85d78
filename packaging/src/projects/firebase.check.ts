/** The Firebase recipe inside the TypeScript template of `firebase init`, run by firebase-tools' emulators. */
import assert from 'node:assert/strict';
import { cpSync, globSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { Firestore } from '@google-cloud/firestore';
import { PubSub } from '@google-cloud/pubsub';
import { freePorts, until } from 'pubsub-guarantees-emulator';
import { findOfficial } from 'pubsub-guarantees-emulator/official';
import { fullOnly } from '../../../shared/src/fixtures/depth.ts';
import { startFirebase } from '../../../emulator/src/official/firebase-fixture.ts';
import { installOrSkip, ROOT, run, tarballs, temporaryFolder } from './project.ts';

/**
 * The firebase-tools version that supplies the template. The emulators use the version in emulator/firebase, which
 * accepts Java 17.
 */
const TEMPLATE_VERSION = '15.38.1';
const projectId = 'demo-project';

const tools = temporaryFolder('firebase-tools');
let installed: Promise<boolean> | undefined;

async function downloadTemplate(t: TestContext): Promise<boolean> {
  if (!(await installOrSkip(t, tools, [['pack', `firebase-tools@${TEMPLATE_VERSION}`]]))) return false;
  await run(tools, 'tar', ['xzf', `firebase-tools-${TEMPLATE_VERSION}.tgz`, 'package/templates']);
  return true;
}

async function createProject(admin: number): Promise<string> {
  const folder = temporaryFolder('firebase');
  const template = join(tools, 'package/templates/init/functions/typescript');
  const manifest = JSON.parse(readFileSync(join(template, 'package.nolint.json'), 'utf8'));
  manifest.engines.node = process.versions.node.split('.')[0];
  if (admin === 14) {
    manifest.dependencies['firebase-admin'] = '^14.0.0';
    // Remove the template's `firebase-functions-test`, which does not support firebase-admin 14. The conflict is
    // unrelated to this library.
    delete manifest.devDependencies['firebase-functions-test'];
  }
  writeFileSync(join(folder, 'package.json'), JSON.stringify(manifest));
  cpSync(join(template, 'tsconfig.json'), join(folder, 'tsconfig.json'));
  cpSync(join(ROOT, 'examples/projects/firebase'), folder, { recursive: true });
  await run(folder, 'npm', ['install']);
  await run(folder, 'npm', ['install', (await tarballs()).library]);
  await run(folder, 'npm', ['run', 'build']);
  return folder;
}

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
      if (!(await (installed ??= downloadTemplate(t)))) return t.skip('no package registry');
      const folder = await createProject(admin);

      await t.test('the template installs and builds with a single copy of the Firestore client', () => {
        const { version } = JSON.parse(
          readFileSync(join(folder, 'node_modules/firebase-admin/package.json'), 'utf8'),
        );
        assert.equal(Number.parseInt(version), admin);
        assert.equal(globSync('**/@google-cloud/firestore/package.json', { cwd: folder }).length, 1);
      });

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
