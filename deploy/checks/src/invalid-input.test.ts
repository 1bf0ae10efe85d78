/**
 * Tests that invalid module input fails the plan before anything is created, with a message that explains what to set.
 */
import assert from 'node:assert/strict';
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { at } from './facts/values.ts';
import { needsProvider } from './google/server.ts';
import { outputOf, plan, runPlan } from './plans.ts';
import { terraform } from './terraform.ts';

const there = await terraform();

const GOOD = {
  source: '../modules/guarantee',
  project_id: 'demo-project',
  project_number: '123',
  region: 'europe-west1',
  name: 'orders-once',
  function: 'dedup',
  source_topic: 'orders',
  target_topic: 'orders-unique',
  bundle: { bucket: 'sources', zip: '../../build/functions.zip' },
};
const network = { network: 'n', subnetwork: 's' };
const store = { url_secret: 'url' };
const deskWith = (web: object) => ({
  source: '../modules/desk',
  function: undefined,
  source_topic: undefined,
  target_topic: undefined,
  description: '{}',
  topics: [],
  firestore: { database: 'd', collection_prefix: 'p' },
  web: { image: 'desk', ...web },
});
const REFUSED: Readonly<Record<string, readonly [settings: object, says: RegExp]>> = {
  'deadline-mismatch': [
    { limits: { ack_deadline_seconds: 65 } },
    /ack_deadline_seconds must be above limits\.function_timeout_seconds/,
  ],
  'missing-package': [
    { bundle: { bucket: 'sources', zip: 'function.zip' } },
    /bundle\.zip is not the path of a file/,
  ],
  'delay-without-queues': [{ function: 'delay' }, /delay must be set for delay, pipeline and saga functions/],
  'reserved-variable': [
    { environment: { HANDLER_TIMEOUT: '600s' } },
    /a variable that the module or the platform sets itself/,
  ],
  'misspelt-variable': [{ environment: { ORDER_POISSON: 'skip' } }, /set dedup, order, limits/],
  'secret-in-variable': [{ environment: { API_KEY: 'x' } }, /a variable that looks like a secret/],
  'unknown-policy': [
    { dedup: { on_conflict: 'drop' } },
    /dedup\.on_conflict must be deadLetter, ack or process/,
  ],
  'queue-by-id': [{ function: 'fifo', wake_queue: 'wake' }, /wake_queue must be a full name/],
  'zone-as-region': [{ region: 'europe-west1-b' }, /region must be a region such as europe-west1/],
  'builder-by-address': [
    { build_service_account: 'b@p.iam.gserviceaccount.com' },
    /build_service_account must be a full name/,
  ],
  'redis-elsewhere': [
    { network, redis: { ...store, region: 'us-central1' } },
    /redis\.region must be the function's region/,
  ],
  'redis-without-network': [
    { network: null, redis: { ...store, ca_secret: 'ca' } },
    /network must be set together with redis/,
  ],
  'postgres-without-network': [
    { network: null, postgres: { ...store, ca_secret: 'ca' } },
    /network must be set together with postgres/,
  ],
  'window-without-unit': [{ windows: { delay_spread: '5' } }, /windows must be durations/],
  'bad-selector': [
    { select: { dedup_id: ['body:/a', 'b'] } },
    /select\.dedup_id of orders-once is not valid/,
  ],
  'one-fallback': [
    { latest: { key: 'body:/a', version: { firstOf: ['body:/v'] } } },
    /latest\.version of orders-once is not valid/,
  ],
  'constant-id': [
    { select: { dedup_id: 'value:a' } },
    /select\.dedup_id of orders-once cannot be a constant/,
  ],
  'latest-on-redis': [
    { network, redis: store, latest: { key: 'body:/a', version: 'body:/v' } },
    /latest of orders-once needs Firestore. Remove redis or postgres/,
  ],
  'retention-within-lease': [
    { limits: { dedup_lease_seconds: 90 }, latest: { key: 'body:/a', version: 'body:/v', retention: '1m' } },
    /latest\.retention of orders-once must be longer than limits\.dedup_lease_seconds/,
  ],
  'constant-version': [
    { latest: { key: 'body:/a', version: 'value:1' } },
    /latest\.version of orders-once is a constant.* Set latest\.on_tie to lastPublished/,
  ],
  'empty-select': [{ select: {} }, /select of orders-once has no selector/],
  'unconnected-return': [
    {
      function: 'delay',
      delay: { queues: { a: 'projects/p/locations/l/queues/a' }, republisher: { app_engine_service: 'r' } },
      expire: { after: '1m' },
    },
    /Add orders-once-return to return_topics of the republisher/,
  ],
  'unconnected-pipeline': [
    {
      name: 'pay',
      function: 'pipeline',
      delay: { queues: { a: 'projects/p/locations/l/queues/a' }, republisher: { app_engine_service: 'r' } },
    },
    /through the topic pay-return.* Add pay-return to return_topics of the republisher/,
  ],
  'cloud-run-without-number': [
    {
      source: '../modules/republisher',
      project_number: null,
      region: undefined,
      function: undefined,
      source_topic: undefined,
      target_topic: undefined,
      bundle: undefined,
      queues: { a: 'projects/p/locations/l/queues/a' },
      allowed_topics: ['due'],
      cloud_run: { region: 'europe-west1', image: 'example.com/republisher' },
    },
    /project_number must be set with cloud_run/,
  ],
  'jobs-schema': [
    { ...deskWith({}), web: undefined, jobs_schema: 'a;b' },
    /jobs_schema must have at most 63 characters/,
  ],
  'public-desk': [deskWith({ viewers: ['allUsers'] }), /Desk cannot be public/],
  'unknown-role': [
    deskWith({ viewers: ['domain:example.com'], roles: { 'example.com': 'admin' } }),
    /web\.roles must map lowercase email addresses/,
  ],
  'operators-without-role': [
    deskWith({ operators: ['group:on-call@example.com'] }),
    /nobody could make changes/,
  ],
  'postgres-without-login': [{ network, postgres: {} }, /either iam or url_secret/],
  'postgres-and-redis': [{ network, postgres: store, redis: store }, /must not both be set/],
  'postgres-for-fifo': [
    { network, postgres: store, function: 'fifo' },
    /postgres applies only to dedup and pipeline functions/,
  ],
  'postgres-too-small': [
    { network, postgres: { ...store, max_connections: 200 } },
    /must be below postgres\.max_connections/,
  ],
  'postgres-not-packed': [
    { network, postgres: store, bundle: { bucket: 'sources', zip: 'plain.zip' } },
    /no client for Postgres/,
  ],
};

// The runner does not count a skipped suite, so this test makes the skip visible.
test('Terraform and the Google provider are installed', needsProvider, () => {});

describe('terraform plan accepts valid module settings and rejects invalid settings', {
  skip: there === undefined,
}, () => {
  after(async () => there?.close());

  test('a misspelled module argument fails the plan', async () => {
    const file = join(there!.folder, 'examples/minimal/main.tf');
    const text = await readFile(file, 'utf8');
    try {
      await writeFile(file, text.replace('name    = each.value', 'nam    = each.value'));
      const { code, output } = await runPlan(there!, 'minimal');
      assert.equal(code, 1);
      assert.match(output, /An argument named "nam" is not expected here/);
    } finally {
      await writeFile(file, text);
    }
  });

  test("the guarantee module's settings reach the function's configuration", async () => {
    const file = join(there!.folder, 'examples/minimal/main.tf');
    const text = await readFile(file, 'utf8');
    const settings = `function = "fifo"
      order = { start = "counter", max_attempts = 5, on_poison = "skip", on_gap = "skip", gap_timeout_seconds = 120, on_unknown_stale = "ack", scope = "consumer" }
      outbox = { topics = ["orders", "orders-unique", "others"], shards = 32 }
      counter_scope = "shop"
      wake_queue = "projects/demo-project/locations/europe-west1/queues/wake"
      log_level = "debug"
      environment = { MALLOC_MMAP_THRESHOLD_ = "1048576" }
      check_windows = false`;
    try {
      await writeFile(file, text.replace('function              = "dedup"', settings));
      const { resources } = await plan(there!, 'minimal');
      const [own] = resources.filter(({ type }) => type === 'google_cloudfunctions2_function');
      const environment = at(own?.values, 'service_config', 'environment_variables');
      assert.equal(at(environment, 'MALLOC_MMAP_THRESHOLD_'), '1048576');
      const functions = new URL('../../../functions/src/config/index.ts', import.meta.url).href;
      const { readConfig } = (await import(functions)) as {
        readConfig: (environment: unknown, target: string) => Record<string, unknown>;
      };
      const { order, outbox, wake, checkWindows, debug } = readConfig(environment, 'fifo');
      assert.deepEqual(order, {
        lease: '60s',
        start: 'counter',
        maxAttempts: 5,
        onPoison: 'skip',
        onGap: 'skip',
        gap: { timeout: '120s' },
        onUnknownStale: 'ack',
        scope: 'consumer',
      });
      assert.deepEqual(
        [outbox, checkWindows, debug],
        [{ isOn: true, shards: 32, counterScope: 'shop' }, 'off', true],
      );
      assert.deepEqual(wake, {
        queue: 'projects/demo-project/locations/europe-west1/queues/wake',
        url: 'https://orders-once-123456789012.europe-west1.run.app',
        serviceAccount: 'orders-once-push@demo-project.iam.gserviceaccount.com',
      });
      // Of the three outbox topics, only the target topic gets no outbox grant, because it already has its own grant.
      // The source topic gets a grant like any other topic.
      const granted = resources
        .filter(({ address }) => address.includes('google_pubsub_topic_iam_member.outbox'))
        .map(({ values }) => values['topic']);
      assert.deepEqual(granted, ['orders', 'others']);
    } finally {
      await writeFile(file, text);
    }
  });

  test('the guarantee module accepts limits that a config file cannot express', async () => {
    const file = join(there!.folder, 'examples/minimal/main.tf');
    const text = await readFile(file, 'utf8');
    const settings = `function = "dedup"
      limits = { dedup_lease_seconds = 10, handler_timeout_seconds = 590, function_timeout_seconds = 595, ack_deadline_seconds = 600 }
      latest = { key = "body:/id", version = "body:/v", retention = "20s" }`;
    try {
      await writeFile(file, text.replace('function              = "dedup"', settings));
      assert.match(outputOf(await runPlan(there!, 'minimal')), /"LATEST_RETENTION" += "20s"/);
    } finally {
      await writeFile(file, text);
    }
  });

  test('each invalid setting fails the plan with its own error message', async () => {
    const folder = join(there!.folder, 'refused');
    await mkdir(folder);
    await writeFile(join(folder, 'plain.zip'), '');
    await writeFile(join(folder, 'plain.cdx.json'), '{"components":[{"purl":"pkg:npm/ioredis@5"}]}');
    const open = new Map(Object.entries(REFUSED));
    for (const [name, [settings]] of open)
      await writeFile(
        join(folder, `${name}.tf.json`),
        JSON.stringify({ module: { [name]: { ...GOOD, ...settings } } }),
      );
    outputOf(await there!.run('refused', 'init', '-backend=false'));
    // One plan contains all cases, with one module each. Terraform stops after the first phase that has errors, so the
    // plan is repeated without the modules that have already failed.
    while (open.size > 0) {
      const { output } = await there!.run('refused', 'plan', '-json', '-input=false');
      const errors = output.split('\n').filter((line) => line.includes('"@level":"error"'));
      // An error from a precondition or from the nested policy module does not name the calling module, but its text
      // matches only one case.
      const found = [...open].filter(([name, [, says]]) =>
        errors.some(
          (line) =>
            says.test(line) &&
            (line.includes(`"${name}.tf.json"`) || /modules\/(policy\/|guarantee\/main)/.test(line)),
        ),
      );
      assert.ok(found.length > 0, `not refused: ${[...open.keys()].join(', ')}\n${errors.join('\n')}`);
      for (const [name] of found) {
        open.delete(name);
        await rm(join(folder, `${name}.tf.json`));
      }
    }
  });
});
