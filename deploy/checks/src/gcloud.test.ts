/**
 * Tests `deploy/gcloud.sh` with a fake gcloud. The script's dry run must match the Terraform plan. The script must
 * change nothing until all of its checks have passed, and must not recreate existing resources.
 */
import assert from 'node:assert/strict';
import { execFile, spawnSync } from 'node:child_process';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { parseDescription } from 'pubsub-guarantees/desk';
import { differences } from './facts/facts.ts';
import { factsOfDryRun } from './facts/dry-run-facts.ts';
import { factsOfPlan } from './facts/plan-facts.ts';
import { WITH_APIS } from './gcloud-project/failure-points.ts';
import { type Projects, projects, SCRIPT } from './gcloud-project/project.ts';
import { PROJECT_NUMBER } from './google/projects.ts';
import { readPlan } from './plans.ts';

const IN_PROJECT = ['--project', 'demo-project', '--region', 'europe-west1'];
const FUNCTIONS = [
  'orders-once:dedup:orders:orders-unique',
  'reminders:delay:reminders:reminders-due',
  'ledger-fifo:fifo:ledger:ledger-ordered',
  'payments-pipe:pipeline:payments:payments-ready',
].flatMap((text) => ['--function', text]);
const COMPLETE = [...IN_PROJECT, '--queues', 'delay-a,delay-b', '--no-desk', ...FUNCTIONS];
const ON_REQUEST = [
  ...COMPLETE,
  ...'--redis default:default --app-engine-service default --outbox orders-once:reminders --outbox ledger-fifo:orders --function order-sagas:saga:saga:stock,couriers --outbox-trigger ledger-fifo --job-alerts --desk'.split(
    ' ',
  ),
];
const BUILDER = 'builder@demo-project.iam.gserviceaccount.com';
const EXISTING = [
  ...IN_PROJECT,
  '--existing-topics',
  '--existing-database',
  '--no-monitoring',
  '--no-desk',
  ...Object.entries({
    '--republisher': 'cloud-run',
    '--database': '(default)',
    '--function': 'later:delay:reminders:reminders-due',
    '--build-account': BUILDER,
  }).flat(),
];

/** Matches the resources of Desk's web services, which only Terraform deploys. */
const OF_PAGES = /\["(view|operate|iap\.)|custom_role\.doctor/;

type Ran = Readonly<{ code: number; out: string; err: string }>;

const script = async (args: readonly string[], environment: NodeJS.ProcessEnv = {}): Promise<Ran> =>
  new Promise((resolve) => {
    const env = { PATH: process.env['PATH'], ...environment };
    execFile('bash', [SCRIPT, ...args], { env }, (error, out, err) => {
      resolve({ code: typeof error?.code === 'number' ? error.code : error === null ? 0 : 1, out, err });
    });
  });

const all = await projects();
after(async () => all.close());
const ready = await all.project(WITH_APIS);
const withoutTasks = await all.project(WITH_APIS.filter((name) => name !== 'api cloudtasks'));
const withoutApp = await all.project(WITH_APIS.filter((name) => name !== 'app'));
type Given = NonNullable<Parameters<Projects['run']>[1]>;
const against = async (given: Given, more: readonly string[] = []) =>
  all.run([...COMPLETE, ...more], { state: ready, ...given });
const LATER = ['--app-engine-service', 'later'];
const whole = await against({}, LATER);

describe('gcloud.sh --dry-run describes the same deployment as the Terraform plan', () => {
  test('the dry run matches the Terraform plan of the example "complete"', async () => {
    const { code, out, err } = await script(['--dry-run', ...COMPLETE]);
    assert.equal(code, 0, err);
    assert.deepEqual(
      differences(factsOfPlan((await readPlan('complete')).resources), factsOfDryRun(out)),
      [],
    );
  });

  test('the dry run matches the Terraform plan of the example "existing-project", apart from enabling APIs', async () => {
    const { code, out, err } = await script(['--dry-run', ...EXISTING]);
    assert.equal(code, 0, err);
    const plan = factsOfPlan((await readPlan('existing-project')).resources);
    const found = differences(plan, factsOfDryRun(out));
    assert.deepEqual(
      found.filter((line) => !line.startsWith('only gcloud: service ')),
      [],
    );
  });

  test('the dry run matches the Terraform plan with Redis, outbox relays and a saga orchestrator', async () => {
    const { code, out, err } = await script(['--dry-run', ...ON_REQUEST]);
    assert.equal(code, 0, err);
    const plan = factsOfPlan(
      (await readPlan('redis')).resources.filter(({ address }) => !OF_PAGES.test(address)),
    );
    assert.deepEqual(differences(plan, factsOfDryRun(out)), []);
    const evicting = out.replace('maxmemory-policy=noeviction', 'maxmemory-policy=allkeys-lru');
    assert.deepEqual(differences(plan, factsOfDryRun(evicting)), [
      'redis guarantees: evicts is noeviction in Terraform and allkeys-lru in gcloud',
    ]);
  });

  test('comparing the dry run with the Terraform plan detects a missing grant or a different ack deadline', async () => {
    const { out } = await script(['--dry-run', ...COMPLETE]);
    const plan = factsOfPlan((await readPlan('complete')).resources);
    const without = out
      .split('\n')
      .filter((line) => !/orders-unique .*pubsub\.publisher/.test(line))
      .join('\n');
    assert.deepEqual(differences(plan, factsOfDryRun(without)), [
      'only Terraform: grant on topic orders-unique: roles/pubsub.publisher to serviceAccount:orders-once-run@demo-project.iam.gserviceaccount.com',
    ]);
    const later = out
      .replace('orders-once-push --project=demo-project --topic=orders', '$&')
      .replace('--ack-deadline=90', '--ack-deadline=60');
    assert.deepEqual(differences(plan, factsOfDryRun(later)), [
      'subscription orders-once-push: ackDeadline is 90 in Terraform and 60 in gcloud',
    ]);
  });

  test('comparing the dry run with the Terraform plan detects a missing or extra flag without a value', async () => {
    const { out } = await script(['--dry-run', ...ON_REQUEST, '--ordering-keys=orders-once']);
    const plan = factsOfPlan(
      (await readPlan('redis')).resources.filter(({ address }) => !OF_PAGES.test(address)),
    );
    const unprotected = out.replace(' --delete-protection', '').replace(' --enable-auth', '');
    // Desk's description also has the ordering.
    const found = differences(plan, factsOfDryRun(unprotected)).filter(
      (line) => !line.includes('desk-worker'),
    );
    assert.deepEqual(found.toSorted(), [
      'database pubsub-guarantees: isProtected is true in Terraform and false in gcloud',
      'redis guarantees: asksPassword is true in Terraform and false in gcloud',
      'subscription orders-once-push: isOrdered is false in Terraform and true in gcloud',
    ]);
  });

  test('the dry run with --describe prints the same deployment description as Terraform', async () => {
    for (const [name, args] of [
      ['complete', COMPLETE],
      ['existing-project', EXISTING],
      ['redis', ON_REQUEST],
    ] as const) {
      const { code, out, err } = await script(['--dry-run', '--describe', ...args]);
      assert.equal(code, 0, err);
      const known = out
        .replaceAll(/URL_OF_([\w-]+)/g, '$1-0.europe-west1.run.app')
        .replaceAll(/(?<=-|"projectNumber":")0\b/g, PROJECT_NUMBER);
      const { functions, ...rest } = parseDescription(known);
      assert.deepEqual(
        { ...rest, functions: functions.toSorted((a, b) => (a.consumer < b.consumer ? -1 : 1)) },
        parseDescription(JSON.stringify((await readPlan(name)).description)),
      );
    }
  });

  test('the dry run works without gcloud and without built packages', async () => {
    const { code, err } = await script(['--dry-run', '--packages', '/nowhere', ...COMPLETE], {
      PATH: '/usr/bin:/bin',
    });
    assert.equal(code, 0, err);
  });
});

describe('gcloud.sh rejects invalid arguments with an explanation', () => {
  const REFUSED: readonly (readonly [args: readonly string[], says: RegExp])[] = [
    [[], /--project is not set/],
    [IN_PROJECT, /--function is not set/],
    [[...COMPLETE, '--function', 'x'], /Expected: NAME:KIND:SOURCE:TARGET/],
    [
      [...COMPLETE, '--function', 'again:once:a-topic:b-topic'],
      /The kind must be dedup, delay, fifo, pipeline or saga/,
    ],
    [
      [...COMPLETE, '--outbox-trigger', 'orders-once'],
      /--outbox-trigger is orders-once\. Expected: the name of a function with --outbox/,
    ],
    [[...COMPLETE, '--function', 'again:dedup:a-topic:a-topic'], /would loop forever/],
    [[...COMPLETE, '--function', 'reminders:dedup:a-topic:b-topic'], /the name reminders is given twice/],
    [[...COMPLETE, '--function', 'orders-in-the-morning-once:dedup:a-topic:b-topic'], /3 to 20/],
    [[...COMPLETE, '--region', 'europe'], /Expected: a region/],
    [[...COMPLETE, '--republisher', 'kubernetes'], /Expected: app-engine or cloud-run/],
    [
      [...COMPLETE, '--wake-queue', 'delay-a'],
      /a queue that is not in --queues, because the wake queue drops a task/,
    ],
    [[...COMPLETE, '--function', 'sagas:saga:saga:stock,saga'], /The source and target topics must differ/],
    [[...COMPLETE, '--function', 'sagas:saga:saga:stock,,couriers'], /is not a valid topic ID/],
    [
      [...COMPLETE, '--function', 'sagas:saga:saga:stock', '--env', 'sagas:DEDUP_ON_CONFLICT=process'],
      /DEDUP_ON_CONFLICT of sagas cannot be process/,
    ],
    [
      [...COMPLETE, '--env', 'reminders:SAGA_MODULE=sagas.js'],
      /SAGA_MODULE of reminders applies only to a saga function/,
    ],
    [[...COMPLETE, '--desk', '--function', 'sweep:dedup:a-topic:b-topic'], /Desk reserves the name sweep/],
    [[...COMPLETE, '--env', 'reminders:SELECT_DELAY=["body:/a"]'], /Use one selector: attribute:NAME, body:/],
    [
      [...COMPLETE, '--env', 'reminders:DEBOUNCE_KEY=body:/a'],
      /DEBOUNCE_KEY of reminders needs DEBOUNCE_WAIT/,
    ],
    [[...COMPLETE, '--env', 'ledger-fifo:LATEST_KEY=body:/a'], /LATEST_KEY of ledger-fifo .* only to dedup/],
    [[...COMPLETE, '--describe', '--destroy'], /--describe and --destroy cannot be combined/],
    [[...COMPLETE, '--nonsense'], /Unknown option --nonsense/],
    [[...COMPLETE, '--queues'], /--queues needs a value/],
  ];
  for (const [args, says] of REFUSED) {
    test(says.source, async () => {
      const { code, err } = await script(['--dry-run', ...args]);
      assert.equal(code, 1);
      assert.match(err, says);
    });
  }
});

describe('gcloud.sh checks the project and then creates or updates its resources through a fake gcloud', () => {
  const CHECKS: Readonly<Record<string, readonly [Given, RegExp]>> = {
    'another active project': [
      { faults: { ASKED: 'config get-value', ANSWER: 'other' } },
      /The active project is other, not demo-project\. Run: gcloud config set/,
    ],
    'an API that is not enabled': [
      { state: withoutTasks },
      /APIs are not enabled: cloudtasks\.googleapis\.com\. Add --enable-services.* --project=demo-project/,
    ],
    'a permission that is lacking': [
      { faults: { LACKING: 'pubsub.topics.create' } },
      /You lack permissions on demo-project: pubsub\.topics\.create/,
    ],
    'no App Engine app': [
      { state: withoutApp },
      /no App Engine app\. Run "gcloud app create --project=demo-project --region=europe-west"/,
    ],
    'an app in another region': [
      { faults: { ASKED: 'app describe', ANSWER: 'us-central' } },
      /The App Engine app is in us-central1/,
    ],
  };
  for (const [title, [state, says]] of Object.entries(CHECKS)) {
    test(`gcloud.sh stops before any change if it finds ${title}`, async () => {
      const { code, err, changes } = await against(state);
      assert.equal(code, 1);
      assert.match(err, says);
      assert.deepEqual(changes, []);
    });
  }

  test('a saga function is deployed only if its definitions module exists', async () => {
    const saga = [
      '--function',
      'order-sagas:saga:saga:stock',
      '--env',
      'order-sagas:SAGA_MODULE=own/trips.mjs',
    ];
    const without = await against({}, saga);
    assert.equal(without.code, 1);
    assert.match(
      without.err,
      /order-sagas needs its saga definitions, but .*functions\/own\/trips\.mjs does not exist/,
    );
    assert.deepEqual(without.changes, []);
    await mkdir(join(all.packages, 'functions/own'));
    await writeFile(join(all.packages, 'functions/own/trips.mjs'), '');
    const { code, err, changes } = await against({}, saga);
    assert.equal(code, 0, err);
    const [deployed] = changes.filter((call) => call.startsWith('functions deploy order-sagas '));
    assert.match(deployed ?? '', /--entry-point=saga .*;SAGA_TOPIC=saga;.*;SAGA_MODULE=own\/trips\.mjs/);
    assert.doesNotMatch(deployed ?? '', /TARGET_TOPIC/);
  });

  test('a real run in an empty project executes the commands that the dry run prints', async () => {
    const dry = await against({}, ['--dry-run', ...LATER]);
    const { code, err, out } = whole;
    assert.equal(code, 0, err);
    const commands = (text: string): readonly string[] =>
      text
        .split('\n')
        .filter(
          (line) => line.startsWith('gcloud ') && !/services enable|app deploy|dashboards create/.test(line),
        );
    const planned = (text: string): string =>
      text.replaceAll('PROJECT_NUMBER', '123').replaceAll(/URL_OF_([\w-]+)/g, '$1.example');
    assert.deepEqual(commands(out), commands(planned(dry.out)));
    assert.match(out, /gcloud app deploy \S+\/app\.yaml .*--version=v[0-9a-f]{12}/);
    assert.match(out, /services identity create/);
  });

  test("the republisher's app.yaml contains its environment variables", async () => {
    assert.deepEqual((await readFile(join(whole.state, 'app service later'), 'utf8')).split('\n'), [
      'runtime: nodejs24',
      'service: later',
      'env_variables:',
      '  ALLOWED_TOPICS: "payments,payments-pipe-return,reminders-due"',
      '  COLLECTION_PREFIX: "pubsub-guarantees"',
      '  DEAD_LETTER_TOPIC: "republisher-dead-letters"',
      `  DELAY_QUEUES: "${['a', 'b'].map((id) => `projects/demo-project/locations/europe-west1/queues/delay-${id}`).join(',')}"`,
      '  FIRESTORE_DATABASE: "pubsub-guarantees"',
      '  MAX_BYTES_IN_FLIGHT: "43245568"',
      '  NODE_OPTIONS: "--max-semi-space-size=8 --max-old-space-size=256"',
      '  MALLOC_MMAP_THRESHOLD_: "131072"',
      '',
    ]);
  });

  test('a second run updates existing resources and creates nothing', async () => {
    const { code, err, changes: changed } = await against({ state: whole.state }, LATER);
    assert.equal(code, 0, err);
    assert.deepEqual(
      changed.filter((call) => / create\b/.test(call) && !/services identity create/.test(call)),
      [],
    );
    for (const updated of [
      'tasks queues update',
      'scheduler jobs update',
      'subscriptions update',
      'functions deploy',
      'app services set-traffic',
    ]) {
      assert.ok(
        changed.some((call) => call.includes(updated)),
        updated,
      );
    }
  });

  test('--describe changes nothing, and prints the description that Desk was deployed with', async () => {
    const options = '--title="a\\b&c"';
    const args = [
      '--function',
      'once:dedup:orders:unique',
      '--env',
      `once:NODE_OPTIONS=${options}`,
      '--desk',
    ];
    const deployed = await all.run(args, { state: ready });
    const { code, err, out, changes } = await all.run([...args, '--describe'], { state: deployed.state });
    assert.deepEqual([code, changes], [0, []], err);
    const [once] = parseDescription(out).functions;
    assert.deepEqual([once?.url, once?.environment['NODE_OPTIONS']], ['https://once.example', options]);
    assert.doesNotMatch(out, /MALLOC_/);
    assert.ok(deployed.changes.some((line) => line.includes(`;DESK_DESCRIPTION=${out.trim()};`)));
  });

  test('the script stops if it cannot determine whether a resource exists', async () => {
    const { code, err } = await against({
      faults: { ASKED: 'pubsub topics describe orders', REFUSAL: 'unavailable' },
    });
    assert.equal(code, 1);
    assert.match(err, /topics describe orders .* unavailable/);
  });

  test('--enable-services enables the missing APIs', async () => {
    const { code, changes } = await against({ state: withoutTasks }, ['--enable-services']);
    assert.equal(code, 0);
    assert.ok(changes.includes('services enable cloudtasks.googleapis.com --project=demo-project'));
  });
});

const hasShellcheck = spawnSync('shellcheck', ['--version']).status === 0;

test(
  'shellcheck reports no problems in the deploy script',
  hasShellcheck ? {} : { skip: 'shellcheck is not on the path' },
  () => {
    const { status, stdout } = spawnSync('shellcheck', ['--external-sources', '--check-sourced', SCRIPT], {
      encoding: 'utf8',
    });
    assert.equal(status, 0, stdout);
  },
);
