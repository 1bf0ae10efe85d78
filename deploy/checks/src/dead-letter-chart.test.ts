/** Tests the chart of dead letters in the recorded plans. gcloud-dead-letters.test.ts tests the script's dashboard. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assertChartsOneDeadLetter } from './dead-letter-chart.ts';
import { at, text } from './facts/values.ts';
import { readPlan } from './plans.ts';

for (const [name, hasDesk] of [
  ['stack', true],
  ['redis', true],
  ['complete', false],
] as const) {
  test(`the dashboard of the plan "${name}" shows one dead letter ${hasDesk ? 'with' : 'without'} Desk`, async () => {
    const { resources } = await readPlan(name);
    const dashboard = resources.find(({ type }) => type === 'google_monitoring_dashboard');
    const subscriptions = resources.filter(({ address }) => address.endsWith('_subscription.dead_letters'));
    assert.notDeepEqual(subscriptions, []);
    for (const { values } of subscriptions) {
      assert.equal(at(values, 'push_config') !== undefined, hasDesk);
      assertChartsOneDeadLetter(text(dashboard?.values['dashboard_json']), text(values['name']), hasDesk);
    }
  });
}
