/** These tests cover when retries stop. deploy-terraform-lifecycle.check.ts exercises the real rate limit. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Plan } from './plan.ts';
import { applyWithinQuotas } from './terraform-retry.ts';
import { ApplyError } from './terraform-root.ts';

const RATE_LIMIT = 'Error: Error creating service account: googleapi: Error 429: A quota has been reached';

const change = (type: string, name: string, action: string) => ({
  address: `${type}.${name}`,
  type,
  change: { actions: [action], before: null },
});
const accounts = (count: number) =>
  Array.from({ length: count }, (_, index) => change('google_service_account', `a${index}`, 'create'));

/**
 * Runs `applyWithinQuotas` with one fake plan for each entry of `changes`. Every apply except the last fails with
 * `errors`. Returns the number of applies.
 */
async function run(changes: readonly NonNullable<Plan['resource_changes']>[], errors = [RATE_LIMIT]) {
  const plans = changes.map((each) => ({ resource_changes: each }));
  let applies = 0;
  await applyWithinQuotas(plans[0]!, {
    async apply(plan) {
      assert.equal(plan, plans[applies++]);
      if (applies < plans.length) throw new ApplyError('failed', errors);
    },
    planRemainingChanges: async () => plans[applies]!,
  });
  return applies;
}

test('applyWithinQuotas repeats an apply that exceeded a rate limit', async () => {
  assert.equal(await run([accounts(15), accounts(10), accounts(5)]), 3);
});

test('applyWithinQuotas stops if an apply makes no progress', async () => {
  await assert.rejects(run([accounts(15), accounts(10), accounts(10)]), ApplyError);
});

test('applyWithinQuotas stops at an error that is not a rate limit', async () => {
  await assert.rejects(
    run([accounts(15), accounts(10)], [RATE_LIMIT, 'Error: Error 403: denied']),
    ApplyError,
  );
});

test('applyWithinQuotas stops if the new plan has a removal that the user did not confirm', async () => {
  const removal = change('google_pubsub_subscription', 'billing', 'delete');
  await assert.rejects(run([accounts(15), [removal]]), ApplyError);
  assert.equal(await run([[...accounts(15), removal], [removal]]), 2);
});
