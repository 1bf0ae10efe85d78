/** These tests cover when retries stop. deploy-terraform-lifecycle.check.ts exercises the real rate limit. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Plan } from '../plan/plan.ts';
import { applyWithRetries, requireApproved } from './terraform-retry.ts';
import { ApplyError } from './terraform-root.ts';
import { isTransientError } from '../google/transient-errors.ts';

const RATE_LIMIT = 'Error: Error creating service account: googleapi: Error 429: A quota has been reached';

const change = (type: string, name: string, action: string) => ({
  address: `${type}.${name}`,
  type,
  change: { actions: action.split(','), before: null },
});
const accounts = (count: number) =>
  Array.from({ length: count }, (_, index) => change('google_service_account', `a${index}`, 'create'));

const planOf = (changes: NonNullable<Plan['resource_changes']>) => ({ resource_changes: changes });

/** Fails every apply with `error` until `remaining` returns 0. Returns the outcome and the seconds of backoff. */
async function run(
  remaining: (applies: number) => number,
  error: Error = new ApplyError('failed', [RATE_LIMIT]),
) {
  let [applies, seconds] = [0, 0];
  const terraform = {
    existingAccounts: ['own@p.iam.gserviceaccount.com'],
    async apply() {
      if (remaining(++applies) > 0) throw error;
    },
    planRemainingChanges: async () => planOf(accounts(remaining(applies))),
  };
  const outcome = await applyWithRetries(
    planOf(accounts(remaining(0))),
    terraform,
    async (ms) => (seconds += ms / 1000),
  ).then(
    () => 'applied',
    (thrown: Error) => thrown.message,
  );
  return { outcome, seconds };
}

test('applyWithRetries continues for as long as each apply makes progress', async () => {
  assert.equal((await run((applies) => 15 - applies)).outcome, 'applied');
});

test('a new custom role, a busy Scheduler job and an expired build are transient', () => {
  for (const text of [
    "Error 400: Role (projects/p/roles/republisher_tasks) does not\nexist in the resource's hierarchy.",
    'Error 409: sync mutate calls cannot be queued',
    'The build ended with EXPIRED.',
  ])
    assert.ok(isTransientError(text), text);
});

test("a rate limit is transient, but a resource's name that mentions one is not", () => {
  for (const text of ['Error 403: Slow down, rateLimitExceeded', '"reason": "RATE_LIMIT_EXCEEDED"'])
    assert.ok(isTransientError(text), text);
  for (const name of ['rate-limit-exceeded', 'rate_limit_exceeded', 'RateLimitExceeded'])
    assert.ok(!isTransientError(`NOT_FOUND: Resource not found (resource=${name}).`), name);
});

test("applyWithRetries waits for a new account, but not for the config file's own", async () => {
  for (const [id, seconds] of [
    ['new', 600],
    ['own', 0],
  ] as const) {
    const text = `Error 400: Service account ${id}@p.iam.gserviceaccount.com does not exist., badRequest`;
    assert.deepEqual(await run(() => 1, new ApplyError('failed', [text])), { outcome: 'failed', seconds });
  }
});

const UNREADY_ERRORS = [
  'Error creating Field: googleapi: Error 403: The caller does not\nhave permission',
  'Error 400: You have passed an invalid argument to the service (argument=PushConfig::oidc_token::service_account_email).',
  'Error setting IAM policy for pubsub topic "orders": googleapi: Error 404: Resource not found',
];

test('applyWithRetries waits two minutes for a resource that the plan creates', async () => {
  for (const text of UNREADY_ERRORS) {
    const error = new ApplyError('failed', [text]);
    assert.equal((await run((applies) => Number(applies < 5), error)).outcome, 'applied');
    assert.deepEqual(await run(() => 1, error), { outcome: 'failed', seconds: 120 });
  }
});

test('applyWithRetries does not wait for a new resource if the plan creates none', async () => {
  const terraform = {
    apply: async () => Promise.reject(new ApplyError('failed', UNREADY_ERRORS)),
    planRemainingChanges: async () => assert.fail('the apply must not be repeated'),
  };
  const plan = planOf([change('google_pubsub_subscription', 'billing', 'update')]);
  await assert.rejects(applyWithRetries(plan, terraform), ApplyError);
});

test('applyWithRetries stops after ten minutes without progress', async () => {
  assert.deepEqual(await run((applies) => 3 + (applies % 2)), { outcome: 'failed', seconds: 600 });
});

test('applyWithRetries stops at once if one error is permanent', async () => {
  const error = new ApplyError('failed', [RATE_LIMIT, 'Error: Error 403: denied']);
  assert.deepEqual(await run(() => 1, error), { outcome: 'failed', seconds: 0 });
});

test('applyWithRetries stops at once if the state was not saved', async () => {
  assert.deepEqual(await run(() => 1, new Error(RATE_LIMIT)), { outcome: RATE_LIMIT, seconds: 0 });
});

for (const [type, approved, remaining, isAccepted] of [
  ['google_pubsub_subscription', 'create', 'update', true],
  ['google_pubsub_subscription', 'delete', 'delete', true],
  ['google_pubsub_subscription', 'no-op', 'delete', false],
  ['google_pubsub_subscription', 'create', 'delete,create', false],
  ['google_cloud_run_v2_service', 'create', 'delete,create', true],
  ['google_cloud_run_v2_service', 'update', 'delete,create', false],
  ['google_cloud_run_v2_service', 'no-op', 'update', false],
] as const) {
  test(`requireApproved ${isAccepted ? 'accepts' : 'rejects'} ${remaining} of a ${type} after ${approved}`, () => {
    const plan = planOf([change(type, 'billing', remaining)]);
    const check = () => requireApproved(plan, planOf([change(type, 'billing', approved)]));
    if (isAccepted) assert.equal(check(), plan);
    else assert.throws(check, /did not approve.*\n.*\.billing$/);
  });
}
