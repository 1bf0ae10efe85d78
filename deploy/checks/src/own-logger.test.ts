/** The alerts on log lines open whichever logger a program passes, and no line shows what that logger has redacted. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { startProject } from 'pubsub-guarantees-emulator';
import { factsOfDryRun } from './facts/dry-run-facts.ts';
import { at, text } from './facts/values.ts';
import { passesLogFilter } from './filters.ts';
import { type JsonObject, objectOf } from './module.ts';
import { KEPT, readPlan } from './plans.ts';

const ROOT = new URL('../../../', import.meta.url);
const run = promisify(execFile);
const { ALERT_EVENTS } = (await import(new URL('shared/src/core/alert-events.ts', ROOT).href)) as {
  ALERT_EVENTS: ReadonlyMap<string, readonly string[]>;
};
const EVENTS = [...ALERT_EVENTS.keys()];

/** An alert's filter, or that of a log-based metric with its label extractors. */
type Reader = Readonly<{ filter: string; extractors: readonly string[] }>;

const plans = await Promise.all(KEPT.map((name) => readPlan(name)));
const TERRAFORM_READERS = plans
  .flatMap(({ resources }) => resources)
  .flatMap(({ type, address, values }): Reader[] => {
    // The dashboard's metrics open no alert, and read only the toolkit's own services.
    const isMetric = type === 'google_logging_metric' && !address.includes('.dashboard[');
    const filter = text(
      isMetric ? values['filter'] : at(values, 'conditions', 'condition_matched_log', 'filter'),
    );
    const extractors = Object.values(objectOf(values['label_extractors'])).map((each) => text(each));
    return filter.includes('jsonPayload') ? [{ filter, extractors }] : [];
  });

const FLAGS =
  '--project demo-project --region europe-west1 --dry-run --desk --job-alerts --function all:pipeline:orders:ready --outbox all:ready';
const { stdout: dryRun } = await run('bash', [
  fileURLToPath(new URL('deploy/gcloud.sh', ROOT)),
  ...FLAGS.split(' '),
]);
const GCLOUD_READERS = [...factsOfDryRun(dryRun).values()].flatMap((fact): Reader[] =>
  'closes' in fact && String(fact['filter']).includes('jsonPayload')
    ? [{ filter: String(fact['filter']), extractors: [] }]
    : [],
);
const READERS = [...TERRAFORM_READERS, ...GCLOUD_READERS];

function eventsOf({ filter }: Reader): readonly string[] {
  const [, values] =
    /jsonPayload\.event = (\([^)]*\)|"\w+")/.exec(filter) ?? assert.fail(`No event: ${filter}`);
  return values!.match(/(?<=")\w+(?=")/g)!;
}

for (const [tool, readers, unmatched] of [
  ['Terraform', TERRAFORM_READERS, []],
  // The script deploys no subscribers.
  ['gcloud', GCLOUD_READERS, ['subscriber_failed', 'subscriber_succeeded']],
] as const)
  test(`the alerts of ${tool} match exactly the events of ALERT_EVENTS`, () => {
    const matched = new Set([...readers.flatMap(eventsOf), ...unmatched]);
    assert.deepEqual([...matched].toSorted(), EVENTS.toSorted());
  });

const CONFIG = `desk: false
subscribers:
  plain: { topic: plain, subscription: plain }
  ledger: { topic: entries, inOrder: true }
  failing: { topic: failing }
`;

/** The events that each step of the program must raise. */
const EXPECTED: Readonly<Record<string, readonly string[]>> = {
  'app.subscribe': EVENTS,
  'app with inOrder': ['order_blocked'],
  'app with a failing subscriber': ['subscriber_failed'],
  'app without a transaction': ['outbox_write_failed'],
  receive: EVENTS,
  deliver: EVENTS,
  httpEndpoint: EVENTS,
  cloudEventHandler: EVENTS,
  contextFor: EVENTS,
  guarded: ['order_blocked'],
  'sweep with its own context': ['order_gap_old'],
  worker: ['job_dead'],
  saga: ['saga_parked'],
  relay: ['outbox_failed'],
  postgresOutbox: ['outbox_write_failed'],
};

/** Runs the program on the system clock and outside `dev`, as a deployed program runs. */
async function runProgram(logger: string, variables: Record<string, string> = {}) {
  const folder = await mkdtemp(join(tmpdir(), 'own-logger-'));
  const config = join(folder, 'pubsub-guarantees.yaml');
  await writeFile(config, CONFIG);
  const project = await startProject({ config });
  try {
    const program = join(import.meta.dirname, 'own-logger-program.ts');
    // With an emulator, only a verbose app logs its subscribers' health.
    const env = { ...process.env, LOCAL_STACK_CONTROL: '', LOCAL_STACK_VERBOSE: '1', ...variables };
    return await run(process.execPath, ['--conditions=source', program, logger, EVENTS.join()], {
      env,
      timeout: 60_000,
      killSignal: 'SIGKILL',
    });
  } finally {
    await project.close();
    await rm(folder, { recursive: true });
  }
}

/** Cloud Logging parses a line only if all of it is a JSON object. */
function payloadsOf(output: string, step: string): readonly JsonObject[] {
  const section =
    output.split(/^STEP /m).find((each) => each.startsWith(`${step}\n`)) ?? assert.fail(`No step ${step}`);
  return (section.match(/^\{".*\}$/gm) ?? []).map((line) => JSON.parse(line) as JsonObject);
}

/** Ignores the filter's resource, which does not depend on the logger. */
function isReadBy({ filter, extractors }: Reader, jsonPayload: JsonObject): boolean {
  const comparisons = filter.split(' AND ').filter((comparison) => !/^(NOT )?resource\./.test(comparison));
  const labels = extractors.map(
    (extractor) => jsonPayload[/^EXTRACT\(jsonPayload\.(\w+)\)$/.exec(extractor)![1]!],
  );
  return (
    passesLogFilter(comparisons.join(' AND '), { jsonPayload }) &&
    labels.every((label) => typeof label === 'string')
  );
}

function assertAlertsOpen(output: string, step: string): void {
  const payloads = payloadsOf(output, step);
  for (const event of EXPECTED[step]!) {
    const lines = payloads.filter((payload) => payload['event'] === event);
    assert.equal(lines.length, 1, `${step} must write one line for ${event}`);
    for (const reader of READERS.filter((each) => eventsOf(each).includes(event)))
      assert.ok(
        isReadBy(reader, lines[0]!),
        `${step} must write ${event} so that it matches ${reader.filter}`,
      );
  }
}

for (const logger of ['pino', 'winston', 'console'])
  test(`with ${logger}, each entry point writes one line for each alert`, async () => {
    const { stdout, stderr } = await runProgram(logger);
    // `console` writes the details to standard error, where they are no JSON.
    for (const step of Object.keys(EXPECTED)) assertAlertsOpen(stderr, step);
    assert.match(stdout + stderr, /About ada@example\.com/, 'the logger must still get its lines');
  });

for (const logger of ['redacting pino', 'redacting winston'])
  test(`with a ${logger}, the alerts open and no line shows a redacted field`, async () => {
    const { stdout, stderr } = await runProgram(logger);
    for (const step of Object.keys(EXPECTED)) assertAlertsOpen(stderr, step);
    assert.match(stdout, /\[Redacted\]/);
    assert.doesNotMatch(stdout + stderr, /ada@example\.com/);
  });

test("`silent` keeps an app's alerts, and silences the low-level parts", async () => {
  const { stderr } = await runProgram('silent');
  for (const step of Object.keys(EXPECTED))
    if (step.startsWith('app')) assertAlertsOpen(stderr, step);
    else assert.deepEqual(payloadsOf(stderr, step), [], step);
});

test("each line of a named deployment has its name, so that it opens no other deployment's alert", async () => {
  const { stdout, stderr } = await runProgram('winston', { GUARANTEES_DEPLOYMENT: 'billing' });
  for (const step of Object.keys(EXPECTED)) {
    const lines = [stdout, stderr]
      .flatMap((output) => payloadsOf(output, step))
      .filter(({ event }) => ALERT_EVENTS.has(text(event)));
    assert.deepEqual(new Set(lines.map((line) => line['guaranteesDeployment'])), new Set(['billing']), step);
  }
});
