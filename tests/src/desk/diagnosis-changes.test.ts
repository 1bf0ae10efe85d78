/** Tests the doctor's check of NAME-schedule-changes with simulated Google API responses. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { diagnose, hasPassed } from '#shared/desk/diagnosis/doctor.ts';
import { type Change, deploymentAfter } from './google-responses.ts';

const CHANGES = 'subscription.schedule-changes';
const addWorker: Change = (w) =>
  Object.assign(w.deadLetters, structuredClone({ pushConfig: w.changes.pushConfig }));
const deleteChanges: Change = (w) => (w.refusal = [/schedule-changes$/, 404]);

const BREAKS: readonly (readonly [RegExp, Change])[] = [
  [/^warn .*does not exist.*terraform\.md#/, (w) => [addWorker(w), deleteChanges(w)]],
  [/^fail .*does not match.*subscriptions delete/, (w) => (w.changes.topic += '-old')],
  [/^fail .*does not match/, (w) => Object.assign(w.subscription, { filter: 'attributes:paid' })],
  [/^fail .*lacks the endpoint/, (w) => (w.changes.pushConfig.pushEndpoint = '')],
  [
    /^fail .*lacks the endpoint/,
    (w) => [addWorker(w), (w.changes.pushConfig.pushEndpoint = 'https://a.example/orders')],
  ],
  [/^warn .*can hold a wanted/, (w) => (w.environment['SELECT_SCHEDULE_KEY'] = 'attribute:cart')],
];

test("the doctor reports a subscription for changes that is missing, or differs from its consumer's", async () => {
  for (const [expected, change] of BREAKS) {
    const worst = (await diagnose(deploymentAfter(change))).findings.find(({ check }) => check === CHANGES);
    assert.match(`${worst?.status} ${worst?.text} ${worst?.remedy}`, expected);
  }
});

test('the doctor passes, and says why, if a consumer cannot have the subscription for its changes', async () => {
  const addOwnWorker: Change = (w) => Object.assign(w.deadLetters, { pushConfig: w.returnPush });
  for (const change of [() => {}, addOwnWorker]) {
    const diagnosis = await diagnose(deploymentAfter((w) => [change(w), deleteChanges(w)]));
    const { status, text } = diagnosis.findings.find(({ check }) => check === CHANGES);
    assert.match(`${status} ${text}`, /^skipped While orders is down.*does not run Desk's worker/);
    assert.ok(hasPassed(diagnosis));
  }
});
