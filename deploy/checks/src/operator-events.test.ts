/** Every event that an operator must act on has an alert, in the Terraform modules and in the gcloud script. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { factsOfDryRun } from './facts/dry-run-facts.ts';
import { factsOfPlan } from './facts/plan-facts.ts';
import { passesLogFilter } from './filters.ts';
import type { Json } from './module.ts';
import { readPlan } from './plans.ts';

const ROOT = new URL('../../../', import.meta.url);

/**
 * The warning events that need an operator. Every error event needs an operator too, unless it is in `NEEDS_NO_ALERT`.
 */
const WARNINGS = ['order_gap_old', 'saga_parked', 'outbox_stalled', 'outbox_relay_failed'];

const NEEDS_NO_ALERT: Readonly<Record<string, string>> = {
  emulator_unreachable: 'It occurs only in local development.',
  unhandled_rejection: 'The instance restarts, and its messages are redelivered.',
  stopped_late: 'The messages are redelivered.',
  order_skipped: 'The message becomes a dead letter, which has an alert.',
  order_gap_skipped: 'The user configured the skip, and the stream continues.',
  wake_refused: 'The sweep retries the stream.',
  outbox_unpublished: 'A redelivery or a relay publishes the rows.',
  job_refused: 'The job is retried until it is dead, which has an alert.',
  topic_not_allowed: 'Only the republisher logs it. log-alerts.test.ts covers that alert.',
};

/**
 * The events are read from docs/reference/telemetry.md. Another test checks that this page lists every event that the code logs.
 */
const reference = await readFile(new URL('docs/reference/telemetry.md', ROOT), 'utf8');
const errors = [...reference.matchAll(/^\| (`[^|]+`) \| ERROR \|/gm)].flatMap(([, names = '']) =>
  names.replaceAll('`', '').split(', '),
);
const events = [...errors.filter((event) => !(event in NEEDS_NO_ALERT)), ...WARNINGS];

function eventsWithoutAlert(facts: ReadonlyMap<string, object>, resource: Json): readonly string[] {
  const filters = [...facts.values()].flatMap((fact) =>
    'closes' in fact && 'filter' in fact ? [String(fact.filter)] : [],
  );
  return events.filter(
    (event) => !filters.some((filter) => passesLogFilter(filter, { resource, jsonPayload: { event } })),
  );
}

const alertsOfPlan = async (name: string) =>
  factsOfPlan(
    (await readPlan(name)).resources.filter(({ type }) => type === 'google_monitoring_alert_policy'),
  );

const OWN_PROGRAM = { type: 'k8s_container' };

test('every event that is exempt from alerts is listed as an error in docs/reference/telemetry.md', () => {
  assert.deepEqual(
    Object.keys(NEEDS_NO_ALERT).filter((event) => !errors.includes(event)),
    [],
  );
});

for (const name of ['complete', 'redis', 'stack'] as const) {
  test(`the Terraform plan "${name}" has an alert for each application log event that needs an operator`, async () => {
    assert.deepEqual(eventsWithoutAlert(await alertsOfPlan(name), OWN_PROGRAM), []);
  });
}

test('a fifo function with an outbox has an alert for each of its log events that needs an operator', async () => {
  const fifo = { type: 'cloud_run_revision', labels: { service_name: 'ledger-fifo' } };
  const facts = await alertsOfPlan('redis');
  assert.deepEqual(eventsWithoutAlert(facts, fifo), ['saga_late_success', 'saga_parked']);
});

test('gcloud.sh creates an alert for each application log event that needs an operator', async () => {
  const flags = '--project demo-project --region europe-west1 --dry-run --function once:dedup:orders:unique';
  const script = fileURLToPath(new URL('deploy/gcloud.sh', ROOT));
  const { stdout } = await promisify(execFile)('bash', [script, ...flags.split(' ')]);
  assert.deepEqual(eventsWithoutAlert(factsOfDryRun(stdout), OWN_PROGRAM), []);
});
