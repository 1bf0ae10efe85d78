/** Tests what `deploy --with gcloud` does with the messages of a changed subscription. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { WITH_APIS } from './gcloud-project/failure-points.ts';
import { type Faults, projects, type Ran } from './gcloud-project/project.ts';

const FUNCTION = '--function=billing:dedup:orders:unique';
const REPLACEMENT = ['subscriptions delete', 'subscriptions create'];
const MOVE = ['snapshots create', ...REPLACEMENT, 'subscriptions seek', 'snapshots delete'];

const all = await projects();
let first: Ran;
before(async () => {
  first = await all.run([FUNCTION], { state: await all.project(WITH_APIS) });
  assert.equal(first.code, 0, first.err);
});
after(async () => all.close());

async function changeFilter(faults: Faults, expectedCode = 0) {
  const { code, err, changes } = await all.run([FUNCTION, '--filter=billing:attributes:paid'], {
    state: first.state,
    faults,
    environment: {
      GUARANTEES_REPLACED_SUBSCRIPTIONS: 'billing-push',
      GUARANTEES_MOVED_BACKLOGS: 'billing-push',
    },
  });
  assert.equal(code, expectedCode, err);
  assert.equal(
    /subscriptions update billing-push .*--push-endpoint=https/.test(changes.join('\n')),
    code === 0,
  );
  const steps = changes.flatMap(
    (line) => /\w+ (create|delete|seek)(?= \S*billing-push)/.exec(line)?.[0] ?? [],
  );
  const waits = err.match(/(?<=# slept )\d+/g) ?? [];
  return { err, steps, waitedSeconds: waits.reduce((sum, seconds) => sum + Number(seconds), 0) };
}

test('a deployment that replaces nothing changes no snapshot', () => {
  assert.doesNotMatch(first.changes.join('\n'), /snapshot| seek /);
});

test('a snapshot moves the backlog, even if the first seeks do not find the subscription', async () => {
  const { err, steps } = await changeFilter({
    ASKED: 'pubsub subscriptions seek',
    REFUSAL: 'NOT_FOUND: Resource not found',
    TIMES: '2',
  });
  assert.deepEqual(steps, MOVE);
  assert.match(err, /Moved the backlog to/);
  assert.doesNotMatch(err, /lost|billed/);
});

test('a rejected snapshot stops the script before the deletion', async () => {
  const { err, steps } = await changeFilter(
    { ASKED: 'pubsub snapshots', REFUSAL: 'PERMISSION_DENIED: No.' },
    1,
  );
  assert.deepEqual(steps, []);
  assert.match(err, /rejected the snapshot of billing-push.*seek billing-push --time=/s);
});

test('a seek that never succeeds stops the script after two minutes, and keeps its snapshot', async () => {
  const faults = { ASKED: 'pubsub subscriptions seek', REFUSAL: 'NOT_FOUND: Resource not found' };
  const { err, steps, waitedSeconds } = await changeFilter(faults, 1);
  assert.deepEqual([steps, waitedSeconds], [MOVE.slice(0, 3), 120]);
  assert.match(err, /still in its snapshot. Deploy again/);
});

test('a subscription whose first deployment failed is not taken for paused', async () => {
  const faults = { ASKED: 'functions deploy', REFUSAL: 'Build failed: npm error' };
  const failed = await all.run([FUNCTION], { state: await all.project(WITH_APIS), faults });
  const { changes } = await all.run([FUNCTION], { state: failed.state });
  assert.match(changes.join('\n'), /subscriptions update billing-push .*--push-endpoint=https/);
});
