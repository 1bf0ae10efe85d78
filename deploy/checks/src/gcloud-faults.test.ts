/**
 * Tests how `deploy/gcloud.sh` handles a failed gcloud command. The script retries for a bounded time while a change
 * propagates, and skips resources that are already deleted. Any other error stops it. The fake gcloud skips the waits
 * between retries.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { isTransientError } from '../../src/deploy/google/transient-errors.ts';
import { WITH_APIS } from './gcloud-project/failure-points.ts';
import { contents, type Faults, projects, type Ran, SCRIPT } from './gcloud-project/project.ts';

const ARGS =
  '--function pay:pipeline:payments:ready --outbox pay:payments --outbox-trigger pay --no-desk'.split(' ');

const all = await projects();
after(async () => all.close());
const ready = await all.project(WITH_APIS);
const deploy = async (faults: Faults, state = ready): Promise<Ran> => all.run(ARGS, { state, faults });
const destroy = async (state: string, faults: Faults = {}): Promise<Ran> =>
  all.run([...ARGS, '--destroy'], { state, faults });
const deployed = await deploy({ LACKING: 'datastore.indexes.update' });
const destroyed = await destroy(deployed.state);

test('a deployment needs either datastore.indexes.update or datastore.schemas.update', async () => {
  assert.equal(deployed.code, 0, deployed.err);
  assert.equal((await deploy({ LACKING: 'datastore.schemas.update' })).code, 0);
  const { code, err, changes } = await deploy({
    LACKING: 'datastore.schemas.update datastore.indexes.update',
  });
  assert.deepEqual([code, changes], [1, []]);
  assert.match(err, /You lack permissions on demo-project: datastore\.schemas\.update \(or /);
});

const DELAYS: readonly (readonly [command: string, error: string])[] = [
  [
    'functions deploy',
    'Could not build the function due to a missing permission on the build service account.',
  ],
  ['app deploy', 'Failed to create cloud build: the service account does not have access to the bucket.'],
  [
    'eventarc triggers create',
    'FAILED_PRECONDITION: Permission denied while using the Eventarc Service Agent.',
  ],
  [
    'iam service-accounts add-iam-policy-binding',
    "PERMISSION_DENIED: Permission 'iam.serviceAccounts.getIamPolicy' denied on resource (or it may not exist).",
  ],
  ['projects add-iam-policy-binding', 'ABORTED: There were concurrent policy changes.'],
  [
    'iam service-accounts create',
    'RESOURCE_EXHAUSTED: A quota has been reached for project number 123: Service accounts created per minute per project.',
  ],
  [
    'firestore databases create',
    "FAILED_PRECONDITION: Database ID 'pubsub-guarantees' is not available in project 'demo-project'. Please retry in 134 seconds.",
  ],
];
for (const [ASKED, REFUSAL] of DELAYS) {
  test(`gcloud.sh retries "${ASKED}" after a temporary error from Google`, async () => {
    const { code, err, state } = await deploy({ ASKED, REFUSAL, TIMES: '8' });
    assert.equal(code, 0, err);
    assert.deepEqual(Object.keys(await contents(state)), Object.keys(await contents(deployed.state)));
  });
}

test('the script stops retrying after ten minutes and prints the command and its error', async () => {
  const faults = {
    ASKED: 'eventarc triggers create',
    REFUSAL: 'Denied while using the Eventarc Service Agent.',
  };
  const { code, err } = await deploy(faults);
  assert.equal(code, 1);
  const waits = [...err.matchAll(/^Retrying in (\d+) s: .*Eventarc Service Agent\.\n# slept \1 s/gm)];
  assert.equal(
    waits.reduce((sum, [, seconds]) => sum + Number(seconds), 0),
    600,
  );
  assert.match(err, /gcloud\.sh: gcloud eventarc triggers create .*Eventarc Service Agent\.\n$/);
});

test('the script retries a command whose first attempt took more than ten minutes', () => {
  const program = `source "$0"; backoff_seconds=(0 0); is_transient() { true; }
    attempt() { echo attempt; SECONDS=$((SECONDS + 3600)); false; }; retry`;
  const { stdout } = spawnSync('bash', ['-c', program, join(SCRIPT, '../gcloud/commands.bash')]);
  assert.equal(String(stdout), 'attempt\nattempt\n');
});

const ERRORS: readonly (readonly [error: string, isTransient: boolean])[] = [
  ['ResponseError: status=[429], code=[Too Many Requests]', true],
  ['Error 409: Could not create bucket gcf-v2-sources-123-europe-west1.', true],
  ['ABORTED: Aborted due to cross-transaction contention.', true],
  ['Permission denied on secret: projects/123/secrets/url/versions/latest', true],
  ['Build failed: Access to bucket gcf-v2-sources-123-europe-west1 denied.', true],
  ['Failed to create topic orders: If the project is new, wait and then retry this operation.', true],
  ['(gcloud.app.deploy) Error Response: [13] An internal error occurred.', true],
  ['Error waiting for Creating StandardAppVersion: Error code 13, message: Error writing file to GCS.', true],
  ["Role (projects/demo-project/roles/republisher_tasks) does not exist in the resource's hierarchy.", true],
  ['ABORTED: sync mutate calls cannot be queued', true],
  ['ABORTED: There are concurrent database changes, please try again.', true],
  ['The build ended with EXPIRED.', true],
  ['Build failed with status: EXPIRED.', true],
  ['(gcloud.app.deploy) Error Response: [9] Cloud build 0a-1b status: EXPIRED', true],
  ['Build failed with status: FAILURE and message: npm error Access token expired', false],
  ['(gcloud.app.deploy) Error Response: [9] Application startup error.', false],
  ['Build failed: npm error Missing script', false],
  ["Error 403: Permission 'cloudfunctions.functions.create' denied", false],
  ['Error 409: Resource already exists.', false],
  ['Error 429: A quota has been reached: Service accounts per project.', false],
];
for (const [REFUSAL, isTransient] of ERRORS) {
  test(`both routes ${isTransient ? 'retry' : 'stop at once'} after "${REFUSAL}"`, async () => {
    const { code, err } = await deploy({ ASKED: 'services list', REFUSAL });
    assert.deepEqual(
      [code, /^Retrying in /m.test(err), isTransientError(REFUSAL)],
      [1, isTransient, isTransient],
    );
  });
}

const FAILURES: readonly (readonly [command: string, error: string])[] = [
  ['config get-value', 'The configuration cannot be read.'],
  ['alpha monitoring policies list', 'NOT_FOUND: The metrics scope was not found.'],
  ['monitoring dashboards list', 'UNAVAILABLE: Try again.'],
  ['iam service-accounts list', 'PERMISSION_DENIED: Denied.'],
  ['tasks queues describe', 'SERVICE_DISABLED: An API has not been used in project 456 before.'],
];
for (const [ASKED, REFUSAL] of FAILURES) {
  test(`a failure of ${ASKED} stops a deployment and --destroy`, async () => {
    for (const { code, err } of [
      await deploy({ ASKED, REFUSAL }, deployed.state),
      await destroy(deployed.state, { ASKED, REFUSAL }),
    ]) {
      assert.equal(code, 1);
      assert.ok(err.endsWith(`${REFUSAL}\n`), err.slice(-300));
    }
  });
}

test("a service account that exists but is missing from gcloud's list does not stop a deployment", async () => {
  const { code, err } = await deploy({ ASKED: 'iam service-accounts list', ANSWER: '' }, deployed.state);
  assert.equal(code, 0, err);
  assert.match(err, /warning: The App Engine default account .* does not exist/);
});

const pausedQueues = async ({ state }: Ran): Promise<readonly string[]> =>
  Object.keys(await contents(state)).filter((name) => name.startsWith('state of'));

test('a deployment resumes only the queues that --destroy paused', async () => {
  const resumed = await deploy({}, destroyed.state);
  assert.deepEqual(await pausedQueues(resumed), []);
  await writeFile(join(resumed.state, 'state of tasks queues delay'), 'paused');
  const again = await deploy({}, resumed.state);
  assert.match(again.err, /warning: The queue delay stays paused/);
  const afterDestroy = await deploy({}, (await destroy(again.state)).state);
  for (const ran of [again, afterDestroy]) {
    assert.deepEqual(await pausedQueues(ran), ['state of tasks queues delay']);
  }
});

test('a second --destroy succeeds and changes nothing, even with --republisher=cloud-run', async () => {
  const second = await all.run([...ARGS, '--destroy', '--republisher=cloud-run'], { state: destroyed.state });
  assert.equal(second.code, 0, second.err);
  assert.deepEqual(await contents(second.state), await contents(destroyed.state));
});
