/**
 * Deploys to an empty project, destroys the deployment and deploys again, with Google's provider and fake Google APIs.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { fullOnly, IS_FULL } from 'pubsub-guarantees/src/fixtures/depth.ts';
import { withDeskKey } from './deploy-command/without-desk.ts';
import { userProject } from './deploy-command/without-readers.ts';
import type { Options } from './google/cloud.ts';
import { googleApis, type GoogleApis, needsProvider } from './google/server.ts';

/** The provider waits about 90 seconds in each apply that creates accounts, so CI runs only one such apply. */

type Files = Readonly<{ whole: string; reduced: string; retire: readonly string[] }>;

/**
 * Returns two config files. `whole` is the file that `init` writes, with its commented-out settings enabled. `reduced`
 * is the same file without its subscriber, its service and Desk.
 */
function initFiles(folder: string): Files {
  const command = join(import.meta.dirname, '../../../shared/bin/pubsub-guarantees.js');
  execFileSync(process.execPath, ['--conditions=source', command, 'init'], { cwd: folder });
  // The service is built from this folder, in which a user has run `npm install`.
  for (const name of ['package.json', 'package-lock.json']) writeFileSync(join(folder, name), '{}');
  const whole = readFileSync(join(folder, 'pubsub-guarantees.yaml'), 'utf8')
    .replaceAll(/^# (?=project|region|alerts)/gm, '')
    .replace(/^# republisher:.*(\{ createApp.*\}).*/m, 'republisher: $1')
    .replace('my-project', 'demo-project')
    .replace('example.com', 'demo-project.appspotmail.com');
  const reduced = whole.replace(/^subscribers:.*/ms, 'topics: { orders: {} }\n');
  return { whole: withDeskKey(whole, true), reduced, retire: ['billing', 'republisher', 'desk'] };
}

function completeFiles(): Files {
  const sagas = JSON.stringify(join(import.meta.dirname, '../../../examples/src/sagas/definitions.ts'));
  const reduced = `project: demo-project
region: europe-west1
alerts: { channels: [] }
republisher: { createApp: true, service: republisher }
desk: true
topics: { entries: {}, ordered: {}, payments: {}, ready: {} }
subscribers:
  billing: { topic: unique, once: true, later: true }
functions:
  orders-once: { kind: dedup, from: orders, to: unique, maxInstances: 3, env: { STRICT_ATTRIBUTES: "off" } }
  reminders: { kind: delay, from: reminders, to: due }
  order-sagas: { kind: saga, from: saga, steps: [orders], module: ${sagas} }
`;
  // These two functions are the only users of the queue "wake".
  const whole = `${reduced}  ledger: { kind: fifo, from: entries, to: ordered }
  pay: { kind: pipeline, from: payments, to: ready }
`;
  return { whole, reduced, retire: ['ledger', 'pay'] };
}

/**
 * The resources that `--destroy` may keep. Each entry has a pattern for the resource, and a pattern for the output line
 * that must report it as kept.
 */
const MAY_REMAIN: readonly (readonly [key: RegExp, line: RegExp])[] = [
  [/^serviceusage\//, /the enabled APIs/],
  [/^cloudbuild\/.*\/builds\//, /the build history/],
  [/^cloudtasks\/.*\/queues\/delay$/, /the emptied queue delay/],
  [/^cloudtasks\/.*\/queues\/wake$/, /the emptied queue wake/],
  [/^iam\/.*\/roles\/republisher_tasks$/, /the role republisher_tasks/],
  [
    /^appengine\/apps\/demo-project(\/services\/default(\/.*)?)?$/,
    /the App Engine app, .* with its default service/,
  ],
  [
    /appspot\.(gserviceaccount\.)?com$|^firestore\/.*\/databases\/\(default\)$/,
    /account, buckets and database/,
  ],
];

function assertOnlyListedRemain(
  { resources }: GoogleApis,
  before: ReadonlySet<string>,
  output: string,
): void {
  const kept = output.slice(output.lastIndexOf('\nKept:'));
  for (const [key, resource] of resources) {
    if (key.endsWith(':policy')) {
      const members = ((resource['bindings'] ?? []) as { members?: string[] }[]).flatMap(
        (each) => each.members ?? [],
      );
      for (const member of members) assert.match(member, /@appspot\./, `${key} still has ${member}`);
      if (members.length > 0) assert.match(kept, /the roles of the App Engine default account/);
    } else if (!before.has(key)) {
      const line = MAY_REMAIN.find(([pattern]) => pattern.test(key))?.[1];
      assert.match(kept, line ?? assert.fail(`${key} remains, but is not listed`));
    }
  }
}

async function runLifecycle(
  t: TestContext,
  filesIn: (folder: string) => Files,
  options: Options,
  sleep: string,
) {
  const apis = await googleApis(undefined, { newProject: true, ...options });
  const project = await userProject(apis.environment, { sleep: `#!/bin/sh\n${sleep}\n` });
  t.after(async () => Promise.all([project.close(), apis.close()]));
  const { whole, reduced, retire } = filesIn(project.folder);
  const before = new Set(apis.resources.keys());
  const run = async (expected: number, ...args: Parameters<typeof project.deploy>): Promise<string> => {
    const { code, output } = await project.deploy(...args);
    assert.equal(code, expected, output);
    return output;
  };

  const first = await run(0, whole, { yes: true });
  assert.match(
    first,
    /Expect this plan to take \d+ minutes.*created topic orders.*\[\d+\/\d+\] created database/s,
  );
  const policy = apis.resources.get('cloudresourcemanager/projects/demo-project:policy');
  const bindings = policy?.['bindings'] as readonly { role: string; members: readonly string[] }[];
  const creators = bindings.find(({ role }) => role.endsWith('/republisher_tasks'))?.members;
  assert.match(String(creators), /:(?!republisher)[\w-]+-run@/, 'a service or function may create tasks');
  assert.match(await run(0, whole, { dryRun: true }), /No changes\./);

  if (IS_FULL) {
    await run(0, reduced, { yes: true, retire });
    await run(0, whole, { yes: true });
  }

  const subscription = 'pubsub/projects/demo-project/subscriptions/mine';
  apis.resources.set(subscription, {
    name: 'projects/demo-project/subscriptions/mine',
    topic: 'projects/demo-project/topics/orders',
  });
  before.add(subscription);
  const changes = () =>
    apis.calls.filter(({ method, path }) => method !== 'GET' && !/getIamPolicy|listCollectionIds/.test(path))
      .length;
  const changesBefore = changes();
  const listing = await run(1, whole, { destroy: true, yes: true, input: 'yes\n' });
  assert.equal(changes(), changesBefore);
  for (const loss of [
    'subscription billing: its unacknowledged messages',
    'subscription billing-dead-letters: its dead letters',
    'queue delay: its delayed messages',
    'database pubsub-guarantees: every document',
    'other subscriptions receive nothing more (mine)',
  ]) {
    assert.ok(listing.includes(loss), `"${loss}" is missing in:\n${listing}`);
  }

  assertOnlyListedRemain(apis, before, await run(0, whole, { destroy: true, input: 'demo-project\n' }));
  assert.ok(apis.calls.some(({ path }) => path.endsWith('/queues/delay:purge')));
  assert.ok(apis.resources.has(subscription));

  if (IS_FULL) {
    // Deploying the same config file again must succeed, although `--destroy` kept the App Engine app, the queues and
    // the role.
    await run(0, whole, { yes: true });
    assert.match(await run(0, whole, { dryRun: true }), /No changes\./);
  }
  assert.deepEqual(apis.strays, []);
  const limited = apis.calls.filter(({ status }) => status === 429).length;
  t.diagnostic(`429 responses: ${limited}; repeated applies: ${first.split('Retrying in').length - 1}`);
}

/**
 * Replaces `sleep`, so that the Terraform modules wait two seconds instead of minutes. That is long enough, because
 * with `STRICT` an API works one second after it is enabled.
 */
const SHORT_SLEEP = 'exec /bin/sleep 2';
const STRICT: Options = { enableDelayMs: 1000, accountsPerMinute: 5, operationMs: 3000 };

describe('deploy creates and destroys a deployment with Terraform in an empty project', {
  ...needsProvider,
  concurrency: true,
}, () => {
  test('deploy and --destroy succeed for the config file that `init` writes', async (t) =>
    runLifecycle(t, initFiles, {}, ''));

  test(
    'deploy and --destroy succeed for a config file with every kind of function and Desk',
    fullOnly,
    async (t) => runLifecycle(t, completeFiles, {}, ''),
  );

  test(
    'deploy and --destroy succeed for the config file from init, despite slow APIs and quotas',
    fullOnly,
    async (t) => runLifecycle(t, initFiles, STRICT, SHORT_SLEEP),
  );

  test(
    'deploy and --destroy succeed for every kind of function and Desk, despite slow APIs and quotas',
    fullOnly,
    async (t) => runLifecycle(t, completeFiles, STRICT, SHORT_SLEEP),
  );
});
