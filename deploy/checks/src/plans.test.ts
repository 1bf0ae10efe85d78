/** If Terraform is installed, checks the modules' formatting and replans each example. */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { needsProvider } from './google/server.ts';
import { plannedResources } from './planned-resources.ts';
import { KEPT, readPlan, showPlan } from './plans.ts';
import { terraform } from './terraform.ts';

const there = await terraform();

test("each function's handler timeout is below its function timeout, which is below the ack deadline", async () => {
  const planned = (await readPlan('complete')).resources;
  const functions = planned.filter(({ type }) => type === 'google_cloudfunctions2_function');
  assert.equal(functions.length, 4);
  for (const { address, values } of functions) {
    const text = JSON.stringify(values);
    const pushed = address.replace(
      'google_cloudfunctions2_function.function',
      'google_pubsub_subscription.push',
    );
    const handler = Number(/"HANDLER_TIMEOUT":"(\d+)s"/.exec(text)?.[1]);
    const limit = Number(/"timeout_seconds":(\d+)/.exec(text)?.[1]);
    const ack = Number(planned.find((one) => one.address === pushed)?.values['ack_deadline_seconds']);
    assert.ok(handler < limit && limit < ack && ack <= 600, `${address}: ${handler} ${limit} ${ack}`);
  }
});

// The runner does not count a skipped suite, so this test makes the skip visible.
test('Terraform and the Google provider are installed', needsProvider, () => {});

describe('the Terraform sources are formatted and valid, and reproduce the recorded plans', {
  skip: there === undefined,
}, () => {
  after(async () => there?.close());

  test('every Terraform file passes terraform fmt', async () => {
    const { code, output } = await there!.run('.', 'fmt', '-check', '-diff', '-recursive');
    assert.equal(code, 0, output);
  });

  test('the policy module passes terraform validate and terraform test', async () => {
    for (const args of [['init', '-backend=false'], ['validate'], ['test']] as const) {
      const { code, output } = await there!.run('modules/policy', ...args, '-no-color');
      assert.equal(code, 0, output);
    }
  });

  for (const name of KEPT) {
    test(`a new plan of ${name} matches the recorded plan`, async () => {
      const { resources } = await readPlan(name);
      const planned = plannedResources(await showPlan(there!, name), resources);
      assert.deepEqual(planned, resources, 'run npm run plans -w deploy/checks');
    });
  }
});
