/** Tests how long `deploy/gcloud.sh` waits for a resource that it has just created. The fake gcloud skips the waits. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { WITH_APIS } from './gcloud-project/failure-points.ts';
import { contents, type Faults, projects } from './gcloud-project/project.ts';

const DENIED = 'PERMISSION_DENIED: The caller does not have permission.';

const all = await projects();
after(async () => all.close());
const empty = await all.project(WITH_APIS);

async function deploy(faults: Faults, state = empty) {
  const ran = await all.run(['--function=once:dedup:raw:clean', '--no-monitoring', '--no-desk'], {
    state,
    faults,
  });
  // The fake gcloud also rejects the first use of each account.
  const waits = ran.err.match(/(?<=^Retrying in )\d+(?= s: (?!.*Service account))/gm) ?? [];
  return { ...ran, waitedSeconds: waits.reduce((sum, seconds) => sum + Number(seconds), 0) };
}

const deployed = await deploy({});

test('the script does not wait for a resource that it has yet to create', () => {
  assert.deepEqual([deployed.code, deployed.waitedSeconds], [0, 0], deployed.err);
});

for (const [ASKED, REFUSAL] of [
  ['firestore backups schedules list', DENIED],
  ['firestore backups schedules create', DENIED],
  ['firestore backups schedules create', 'ABORTED: There are concurrent database changes, please try again.'],
  ['firestore fields ttls update', DENIED],
  ['pubsub topics add-iam-policy-binding', 'NOT_FOUND: Resource not found (resource=once-dead-letters).'],
  [
    'pubsub subscriptions update',
    'You have passed an invalid argument to the service (argument=PushConfig::oidc_token::service_account_email).',
  ],
] as const) {
  test(`a first deployment repeats "${ASKED}" after "${REFUSAL}"`, async () => {
    const { code, err, state } = await deploy({ ASKED, REFUSAL, TIMES: '2' });
    assert.deepEqual([code, err.includes(REFUSAL)], [0, true], err);
    assert.deepEqual(Object.keys(await contents(state)), Object.keys(await contents(deployed.state)));
  });
}

for (const [title, state, seconds] of [
  ['after two minutes if it has created a resource', empty, 120],
  ['at once if it has created nothing', deployed.state, 0],
] as const) {
  test(`a lasting denial stops the script ${title}`, async () => {
    const { code, err, waitedSeconds } = await deploy(
      { ASKED: 'firestore fields ttls', REFUSAL: DENIED },
      state,
    );
    assert.deepEqual([code, waitedSeconds], [1, seconds]);
    assert.ok(err.endsWith(`${DENIED}\n`), err.slice(-300));
  });
}
