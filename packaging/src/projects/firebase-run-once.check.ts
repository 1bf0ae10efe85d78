/** The recipe's install command, `runOnce` examples and unit test. It needs none of Google's emulators. */
import assert from 'node:assert/strict';
import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { startFirestore } from 'pubsub-guarantees-emulator';
import { blocksRunBy } from '../../../examples/src/code-blocks.ts';
import { fullOnly } from '../../../shared/src/fixtures/depth.ts';
import { createFirebaseProject } from './firebase-project.ts';
import { run } from './project.ts';

/**
 * Calls a function as the platform does, so that firebase-functions decodes each event. The first mail fails. The
 * events are that failure, its retry, the same order under a new message ID, and another order.
 */
const DELIVER = `
const [file, name] = process.argv.slice(1);
require('./lib'); // The example must load beside the project's other functions.
const deployed = require(file)[name];
const { platform, eventTrigger } = deployed.__endpoint;
const attempts = [];
require('./lib/send-mail').sendMail = async ({ id }) => {
  if (attempts.push(id) === 1) throw new Error('mail service down');
};
function deliver(messageId, id) {
  const data = Buffer.from(JSON.stringify({ id })).toString('base64');
  const time = new Date().toISOString();
  const topic = 'projects/demo-project/topics/mails';
  if (platform === 'gcfv2') {
    const message = { messageId, data, publishTime: time };
    return deployed({ id: messageId, source: '//pubsub.googleapis.com/' + topic, time, data: { message } });
  }
  const resource = { service: 'pubsub.googleapis.com', name: topic };
  return deployed({ data }, { eventId: messageId, timestamp: time, eventType: eventTrigger.eventType, resource });
}
(async () => {
  const results = [];
  for (const [messageId, id] of [['1', 'a'], ['1', 'a'], ['2', 'a'], ['3', 'b']])
    results.push(await deliver(messageId, id).then(() => 'resolved', (error) => error.message));
  console.log(JSON.stringify({ platform, retry: eventTrigger.retry, results, attempts }));
})();
`;

const EXAMPLES = [
  { file: './lib/mail', name: 'mail', platform: 'gcfv2' },
  { file: './lib/mail-v1', name: 'mailV1', platform: 'gcfv1' },
];

for (const admin of [13, 14]) {
  test(
    `the Firebase recipe installs and builds in Firebase's template with firebase-admin ${admin}`,
    admin === 13 ? {} : fullOnly,
    async (t) => {
      const folder = await createFirebaseProject(t, admin);
      if (folder === undefined) return;
      const runOnEmptyFirestore = async (args: readonly string[]): Promise<string> => {
        const server = await startFirestore();
        const variables = { FIRESTORE_EMULATOR_HOST: server.address, GCLOUD_PROJECT: 'demo-project' };
        t.after(() => server.close());
        return run(folder, process.execPath, args, variables);
      };

      await t.test('the project has a single copy of the Firestore client', () => {
        const { version } = JSON.parse(
          readFileSync(join(folder, 'node_modules/firebase-admin/package.json'), 'utf8'),
        );
        assert.equal(Number.parseInt(version), admin);
        assert.equal(globSync('**/@google-cloud/firestore/package.json', { cwd: folder }).length, 1);
      });

      for (const { file, name, platform } of EXAMPLES) {
        await t.test(`${name} rejects if the mail fails, runs the retry and drops a duplicate`, async () => {
          const output = await runOnEmptyFirestore(['-e', DELIVER, file, name]);
          assert.deepEqual(JSON.parse(output.trimEnd().split('\n').at(-1) ?? ''), {
            platform,
            retry: true,
            results: ['mail service down', 'resolved', 'resolved', 'resolved'],
            attempts: ['a', 'a', 'b'],
          });
        });
      }

      await t.test("the recipe's unit test passes", async () => {
        const [, unitTest = ''] = blocksRunBy('docs/recipes/firebase.md', import.meta.url);
        writeFileSync(join(folder, 'mail.test.js'), unitTest);
        const output = await runOnEmptyFirestore(['--test', '--test-reporter=tap', 'mail.test.js']);
        assert.match(output, /^ok 1 - sends one mail/m);
      });
    },
  );
}
