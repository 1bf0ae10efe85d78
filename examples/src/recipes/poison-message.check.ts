/** Runs the runbook that frees an ordering key from a poison message, with the real gcloud. */
import assert from 'node:assert/strict';
import { execFile, spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { test, type TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { guarantees } from 'pubsub-guarantees/app';
import { startProject } from 'pubsub-guarantees-emulator';
import { isPermitted } from '../../../emulator/src/iam/access.ts';
import { folder } from '../../../emulator/src/stack/cli-fixture.ts';
import { blocksRunBy } from '../code-blocks.ts';

const skip = spawnSync('which', ['gcloud']).status !== 0 && 'gcloud is not installed';
const BIN = fileURLToPath(new URL('../../../shared/bin/pubsub-guarantees.js', import.meta.url));
const NAME = 'ledger';
const ERROR_TEXT = 'The template is broken.';
const DENY_POLICY_READS = {
  service: 'pubsub',
  method: 'GetSubscription',
  action: { type: 'fail', code: 'PERMISSION_DENIED' },
};

const [setNames = '', lowerLimit, listLetters, restoreLimit, ...unused] = blocksRunBy(
  'docs/incidents/backlog.md',
  import.meta.url,
);
assert.deepEqual(unused, [], 'the test must run every block');

const SUBSCRIBERS = {
  'a pulled subscriber': {
    config: `subscribers: { ${NAME}: { topic: entries, orderingKeys: true } }`,
    subscription: NAME,
    account: 'guarantees-app',
  },
  'a pushed subscriber whose subscription has another name': {
    config: `subscribers: { ${NAME}: { topic: entries, orderingKeys: true, subscription: entries-ledger } }
services: { worker: { command: node worker.mjs, subscribers: [${NAME}] } }`,
    subscription: 'entries-ledger',
    account: 'worker-run',
  },
};

async function call(path: string, body?: object): Promise<unknown> {
  const request = body && { method: 'POST', body: JSON.stringify(body) };
  const response = await fetch(`${process.env['LOCAL_STACK_CONTROL']}/${path}`, request);
  assert.equal(response.status, 200, path);
  return response.json();
}

async function startSubscriber(
  t: TestContext,
  { config, subscription, account }: (typeof SUBSCRIBERS)[keyof typeof SUBSCRIBERS],
) {
  const path = folder(t);
  writeFileSync(path('pubsub-guarantees.yaml'), config);
  const project = await startProject({ config: path('pubsub-guarantees.yaml') });
  t.after(() => project.close());
  const projectId = process.env['GOOGLE_CLOUD_PROJECT'] ?? assert.fail('the stack names no project');
  const resource = `v1/projects/${projectId}/subscriptions/${subscription}`;
  const member = `serviceAccount:${account}@${projectId}.iam.gserviceaccount.com`;
  // The only role that terraform/modules/subscriber gives the account on its subscription.
  const bindings = [{ role: 'roles/pubsub.subscriber', members: [member] }];
  await call(`${resource}:setIamPolicy`, { policy: { bindings } });
  const readRoles = () => call(`${resource}:getIamPolicy`) as Promise<Parameters<typeof isPermitted>[0]>;
  const mayReadPolicy = async () => isPermitted(await readRoles(), member, 'pubsub.subscriptions.get');

  const handled: string[] = [];
  const loggedAttempts: unknown[] = [];
  const note = (_text: string, fields?: Readonly<Record<string, unknown>>): void => {
    if (fields?.['error'] === ERROR_TEXT) loggedAttempts.push(fields['attempt']);
  };
  const app = guarantees({ log: { info() {}, warn: note, error: note } });
  app.subscribe(NAME, (message) => {
    if (message.text().includes('poison')) throw new Error(ERROR_TEXT);
    handled.push(message.json<{ text: string }>().text);
  });

  return {
    handled,
    loggedAttempts,
    mayReadPolicy,
    deadLetters: () => project.deadLetters(NAME),
    readDeployment: async () => [await call(resource), (await readRoles())?.bindings],
    /**
     * Publishes the texts under one key, and moves the clock. The stack can enforce roles for only one caller, which would
     * include the operator. So a fault rule applies the stored roles, while only the subscriber runs.
     */
    async pass(duration: string, texts: readonly string[] = []): Promise<void> {
      await call('faults', { rules: (await mayReadPolicy()) ? [] : [DENY_POLICY_READS] });
      for (const text of texts) await app.publish('entries', { text }, { orderingKey: 'account-7' });
      await project.advance(duration);
      await call('faults', { rules: [] });
    },
    /** Returns the block's standard output. */
    run: async (block = '', attempt: unknown = 0): Promise<string> => {
      const values = { NAME, SUBSCRIPTION: subscription, ACCOUNT: account, PROJECT_ID: projectId };
      const names = setNames.replaceAll(/\b[A-Z_]{2,}\b/g, (word) =>
        String(Reflect.get({ ...values, ATTEMPT: attempt }, word)),
      );
      const env = {
        ...process.env,
        CLOUDSDK_COMPONENT_MANAGER_DISABLE_UPDATE_CHECK: 'true',
        CLOUDSDK_CONFIG: path('gcloud'),
        CLOUDSDK_CORE_CHECK_GCE_METADATA: 'false',
        CLOUDSDK_CORE_DISABLE_USAGE_REPORTING: 'true',
        METADATA_SERVER_DETECTION: 'none',
      };
      const script = `desk() { "${process.execPath}" "${BIN}" desk "$@"; }\n${names}${block}`;
      return (await promisify(execFile)('sh', ['-ec', script], { env, cwd: path('.') })).stdout;
    },
  };
}

for (const [title, subscriber] of Object.entries(SUBSCRIBERS)) {
  void test(`the runbook frees the ordering key of ${title}, and restores its retries`, {
    skip,
  }, async (t) => {
    const { handled, loggedAttempts, run, ...rest } = await startSubscriber(t, subscriber);
    const deployed = await rest.readDeployment();
    await rest.pass('3h', ['poison', 'second', 'third']);
    const attempt = loggedAttempts.at(-1);
    assert.ok(typeof attempt === 'number' && attempt > 15, `the log has the attempt ${String(attempt)}`);
    assert.deepEqual([handled, rest.deadLetters(), await rest.mayReadPolicy()], [[], [], false]);

    await run(lowerLimit, attempt);
    assert.equal(await rest.mayReadPolicy(), true);
    await rest.pass('20m');
    assert.deepEqual(handled, ['second', 'third']);
    assert.equal(rest.deadLetters().length, 1);
    const list = await run(listLetters);
    assert.equal(list.match(/RETRIES_EXHAUSTED/g)?.length, 1, list);
    const [id] = /\b[0-9a-f]{24}\b/.exec(list) ?? assert.fail(list);
    assert.match(await run(`desk dead-letters show ${id}`), new RegExp(ERROR_TEXT));
    assert.match(await run('desk doctor'), new RegExp(`delivery attempts ${attempt + 10} instead of 100`));

    await run(restoreLimit);
    assert.deepEqual(await rest.readDeployment(), deployed);
    assert.doesNotMatch(await run('desk doctor'), /delivery attempts \d+ instead/);
    // The subscriber can no longer read the policy, and must not keep the lowered limit.
    await rest.pass('4h', ['next poison']);
    assert.equal(rest.deadLetters().length, 1, 'the next failing message must keep its retries');
    assert.ok(Number(loggedAttempts.at(-1)) > attempt + 1);
  });
}
