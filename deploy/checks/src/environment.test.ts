/**
 * Checks that the functions and the republisher start with the environment variables in the Terraform plans, and that
 * their timeouts do not conflict.
 */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { at, last, text } from './facts/values.ts';
import type { Json } from './module.ts';
import { KEPT, type Planned, readPlan } from './plans.ts';
import { TERRAFORM_FOLDER } from './terraform.ts';

type Environment = Readonly<Record<string, string>>;
type ReadConfig = (environment: Environment, target?: string) => Readonly<Record<string, unknown>>;
type CheckTimeouts = (windows: object) => readonly Readonly<{ code: string }>[];

/**
 * Imports a module by its path in the repository, because this workspace does not depend on the workspaces under test.
 */
const imported = async (path: string): Promise<unknown> =>
  import(new URL(`../../../${path}`, import.meta.url).href);
const { readConfig: readFunction } = (await imported('functions/src/config/index.ts')) as {
  readConfig: ReadConfig;
};
const { readConfig: readRepublisher } = (await imported('appengine/src/config.ts')) as {
  readConfig: ReadConfig;
};
const { checkTimeouts } = (await imported('shared/src/dedup/timeout-conflicts.ts')) as {
  checkTimeouts: CheckTimeouts;
};

const resources = (await Promise.all(KEPT.map(async (name) => (await readPlan(name)).resources))).flat();
const ofType = (type: string): readonly Planned[] =>
  resources.filter((one) => one.type === type && !one.address.includes('module.desk'));
const variables = (value: Json | undefined): Environment => value as Environment;

/** The names of the environment variables that the functions and the republisher have read so far. */
const asked = new Set<string>();
const watched = (environment: Environment): Environment =>
  new Proxy(environment, {
    get(target, name) {
      if (typeof name === 'string') asked.add(name);
      return Reflect.get(target, name) as unknown;
    },
  });

/** Returns a function's environment variables, including the secret value that the platform injects. */
function environmentOf({ values }: Planned): Environment {
  const environment = variables(at(values, 'service_config', 'environment_variables'));
  const secret = at(values, 'service_config', 'secret_environment_variables');
  if (secret === undefined) return environment;
  const version = ofType('google_secret_manager_secret_version').find(
    (one) => last(one.values['secret']) === at(secret, 'secret'),
  );
  return { ...environment, [text(at(secret, 'key'))]: text(version?.values['secret_data']) };
}

describe('the functions and the republisher accept the environment variables that Terraform plans', () => {
  for (const { address, values } of ofType('google_cloudfunctions2_function')) {
    test(`the function ${address} accepts its planned environment variables`, () => {
      const environment = environmentOf({ address, type: '', values });
      const config = readFunction(watched(environment), text(at(values, 'build_config', 'entry_point')));
      assert.equal(config['name'], at(values, 'build_config', 'entry_point'));
      assert.equal(config['consumer'], values['name']);
    });

    test(`the timeouts of ${address} do not conflict with its subscription`, () => {
      const environment = variables(at(values, 'service_config', 'environment_variables'));
      const own = ofType('google_pubsub_subscription').find(
        (one) => one.values['name'] === environment['SOURCE_SUBSCRIPTION'],
      );
      const seconds = (value: Json | undefined): number => Number.parseInt(text(value), 10) * 1000;
      const lease = environment['DEDUP_LEASE'];
      const attempts = at(own?.values, 'dead_letter_policy', 'max_delivery_attempts');
      const problems = checkTimeouts({
        ...(lease !== undefined && { dedup: { lease, retention: environment['DEDUP_RETENTION'] } }),
        handlerTimeout: environment['HANDLER_TIMEOUT'],
        functionTimeout: environment['FUNCTION_TIMEOUT'],
        subscription: {
          ackDeadlineMs: seconds(own?.values['ack_deadline_seconds']),
          messageRetentionMs: seconds(own?.values['message_retention_duration']),
          ...(attempts !== undefined && { maxDeliveryAttempts: Number(attempts) }),
          minimumBackoffMs: seconds(at(own?.values, 'retry_policy', 'minimum_backoff')),
          maximumBackoffMs: seconds(at(own?.values, 'retry_policy', 'maximum_backoff')),
        },
      });
      assert.deepEqual(problems, []);
    });
  }

  test('a delay function with EXPIRE_AFTER requires the RETURN_TOPIC variable', () => {
    const later = ofType('google_cloudfunctions2_function').find(({ values }) => values['name'] === 'later');
    const environment = { ...environmentOf(later!), EXPIRE_AFTER: '10m' };
    assert.throws(() => readFunction(environment, 'delay'), /RETURN_TOPIC is not set/);
    readFunction(
      watched({ ...environment, RETURN_TOPIC: 'later-return', RETURN_SUBSCRIPTION: 'later-return' }),
      'delay',
    );
  });

  test('the republisher on App Engine accepts its planned environment variables', () => {
    const [version] = ofType('google_app_engine_standard_app_version');
    const environment = variables(version?.values['env_variables']);
    // App Engine sets these two variables itself.
    const config = readRepublisher(
      watched({ ...environment, GAE_ENV: 'standard', GOOGLE_CLOUD_PROJECT: 'demo-project' }),
    );
    assert.deepEqual(
      config['allowedTopics'],
      ['payments', 'payments-pipe-return', 'reminders-due'].map((id) => `projects/demo-project/topics/${id}`),
    );
  });

  test('the republisher on Cloud Run and the function that calls it agree on the URL and account', () => {
    const [service] = ofType('google_cloud_run_v2_service');
    const env = at(service?.values, 'template', 'containers') as {
      env: readonly { name: string; value: string }[];
    };
    const environment = Object.fromEntries(env.env.map(({ name, value }) => [name, value]));
    const { target } = readRepublisher(watched({ ...environment, K_SERVICE: 'republisher' })) as {
      target: Environment;
    };
    const caller = ofType('google_cloudfunctions2_function').find(({ values }) => values['name'] === 'later');
    const calls = variables(at(caller?.values, 'service_config', 'environment_variables'));
    assert.equal(target['url'], calls['REPUBLISHER_URL']);
    assert.equal(target['audience'], calls['REPUBLISHER_URL']);
    assert.equal(target['serviceAccount'], calls['REPUBLISHER_SERVICE_ACCOUNT']);
  });
});

/** Variables that the code reads but no module sets, with the reason. */
const NOT_SET: Readonly<Record<string, string>> = {
  CLOUD_TASKS_EMULATOR_HOST: 'of the local stack',
  DELAY_QUEUE: 'DELAY_QUEUES is set instead',
  FIRESTORE_EMULATOR_HOST: 'of the local stack',
  GAE_ENV: 'of the platform',
  GAE_SERVICE: 'of the platform',
  K_SERVICE: 'of the platform',
  PORT: 'of the platform',
  PUBSUB_EMULATOR_HOST: 'of the local stack',
  QUEUE_MAX_ATTEMPTS: 'the queues have no limit',
};
/** Variables that a module sets but neither the functions nor the republisher read, with the reason. */
const NOT_READ: Readonly<Record<string, string>> = {
  GUARANTEES_SECRET_VERSIONS: 'a change starts a revision',
  LOG_EXECUTION_ID: 'of the platform',
  MALLOC_MMAP_THRESHOLD_: 'of glibc',
  NODE_EXTRA_CA_CERTS: 'of Node',
  NODE_OPTIONS: 'of Node',
};

test('the modules set exactly the environment variables that the code reads', async () => {
  const files = [
    'guarantee/main',
    'guarantee/model',
    'guarantee/policies',
    'policy/outputs',
    'republisher/main',
    'republisher/cloud-run',
  ];
  const texts = await Promise.all(
    files.map(async (file) => readFile(join(TERRAFORM_FOLDER, 'modules', `${file}.tf`), 'utf8')),
  );
  const set = new Set(
    [...texts.join('\n').matchAll(/\b[A-Z][A-Z_]{3,}(?= +=|", required)/g)].map(([name]) => name),
  );
  assert.ok(asked.size > 30 && set.size > 30, `${asked.size} are read, ${set.size} are set`);
  assert.deepEqual(
    [...asked].filter((name) => !set.has(name) && !(name in NOT_SET)),
    [],
  );
  assert.deepEqual(
    [...set].filter((name) => !asked.has(name) && !(name in NOT_READ)),
    [],
  );
  assert.deepEqual(
    Object.keys(NOT_SET).filter((name) => set.has(name) || !asked.has(name)),
    [],
  );
});
