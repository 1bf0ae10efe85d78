/** Applies config files with `services` to a new project, and changes them. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { wakeConcurrency } from 'pubsub-guarantees/internal/config';
import { parseDescription } from 'pubsub-guarantees/desk';
import { fullOnly } from 'pubsub-guarantees/src/fixtures/depth.ts';
import { deriveTopology, loadConfig, serviceSettings } from '../../../src/config/index.ts';
import { opens } from '../evaluate-alert.ts';
import { at, text } from '../facts/values.ts';
import { checkMetricFilter, passesLogFilter } from '../filters.ts';
import { listOf, objectOf } from '../google/call.ts';
import { needsProvider } from '../google/server.ts';
import type { Json, JsonObject } from '../module.ts';
import { actionsOf, lost, type ShownPlan } from '../plan-changes.ts';
import { appliedResources, plannedResources } from '../planned-resources.ts';
import { outputOf } from '../plans.ts';
import { type Terraform, terraform } from '../terraform.ts';
import { assertOrder, grantsOf, initRoot, planStack, ROOT, runStackPlan, type StackPlan } from './root.ts';

const HEAD = 'project: demo-project\nregion: europe-west1\n';
const LOCATION = 'projects/demo-project/locations/europe-west1';
const SECRETS = ['stripe-key', 'database-url'];

const originOf = (service: string): string => `https://${service}-123456789012.europe-west1.run.app`;
const emailOf = (account: string): string => `${account}@demo-project.iam.gserviceaccount.com`;

const opened: Terraform[] = [];
after(async () => Promise.all(opened.map(async (each) => each.close())));

async function newProject() {
  // Deleting takes time, so that a service and a worker pool of one name collide unless Terraform orders them.
  const operationMs = ({ api, method }: Readonly<{ api: string; method: string }>): number =>
    api === 'run' && method === 'DELETE' ? 1000 : 0;
  const there = (await terraform({ newProject: true, operationMs }))!;
  opened.push(there);
  outputOf(await initRoot(there));
  const { resources } = there.apis;
  for (const id of SECRETS) resources.set(`secretmanager/projects/demo-project/secrets/${id}`, {});
  return {
    there,
    read: (api: string, path: string): JsonObject | undefined =>
      resources.get(`${api}/${api === 'pubsub' ? 'projects/demo-project' : LOCATION}/${path}`),
    /** Applies the file, and asserts that the next plan is empty. */
    apply: async (config: string) => {
      outputOf(await runStackPlan(there, HEAD + config));
      const json = outputOf(await there.run(ROOT, 'show', '-json', 'plan.out'));
      const output = outputOf(await there.run(ROOT, 'apply', '-no-color', 'plan.out'));
      assert.match(outputOf(await there.run(ROOT, 'plan', '-no-color')), /^No changes/m);
      const state = outputOf(await there.run(ROOT, 'state', 'pull'));
      const { outputs } = JSON.parse(state) as { outputs: Record<string, { value: Json }> };
      const plan: StackPlan = {
        resources: plannedResources(json, appliedResources(state)),
        outputs: Object.fromEntries(Object.entries(outputs).map(([name, { value }]) => [name, value])),
      };
      const shown = JSON.parse(json) as ShownPlan;
      return { plan, output, actions: actionsOf(shown), losses: lost(shown) };
    },
  };
}

/** Returns a container's variables. A secret is written as `secret ID`. */
const variablesOf = (service: JsonObject | undefined): Record<string, string> =>
  Object.fromEntries(
    listOf(objectOf(at(service, 'template', 'containers'))['env']).map((variable) => {
      const secret = at(variable, 'valueSource', 'secretKeyRef', 'secret');
      return [
        text(variable['name']),
        secret === undefined ? text(variable['value']) : `secret ${text(secret)}`,
      ];
    }),
  );

const alertOf = ({ resources }: StackPlan, title: string): JsonObject =>
  resources.find(({ values }) => values['display_name'] === `pubsub-guarantees: ${title}`)!.values;

const BASE = `functions: { once: { kind: dedup, from: signups, to: unique } }
subscribers:
  billing: { topic: orders, inOrder: true, later: true }
  search: { topic: unique, throttle: { key: body:/shop, limit: 5, per: 1s } }
  audit: { topic: orders, later: false }
  mail: { topic: orders, later: false }
stores: { postgres: { secret: database-url }, network: shop }
republisher: { image: registry.example/republisher }
`;
const SERVICES = `${BASE}services:
  my-worker: { command: node worker.mts, subscribers: [billing] }
  api:
    command: node --enable-source-maps api.mts
    image: registry.example/api
    subscribers: [search]
    mount: /pubsub
    public: true
    memory: 1Gi
    maxInstances: 3
    env: { MODE: live, RETRIES: 3, STRIPE_KEY: { secret: stripe-key } }
  relay: { command: node relay.mts, alwaysOn: true, subscribers: [audit] }
  live: { command: node live.mts, alwaysOn: true, public: true }
`;

describe('a project with services', { skip: needsProvider.skip }, () => {
  let project: Awaited<ReturnType<typeof newProject>>;
  let first: Awaited<ReturnType<typeof project.apply>>;

  test('the first apply creates the grants, then the revisions, then the push subscriptions', async () => {
    project = await newProject();
    first = await project.apply(SERVICES);
    const revision = 'services.*(service.service|worker_pool.pool)';
    assertOrder(first.output, 'iam_member.services', 'terraform_data.grants');
    assertOrder(first.output, 'terraform_data.build\\[', 'my-worker.*service.service');
    assertOrder(first.output, revision, 'subscription.pull');
    assertOrder(first.output, 'services.*iam_member.(push|pubsub_agent)', 'subscription.pull');
  });

  test('each service has the variables that dev derives, and its secrets', async () => {
    const file = join(project.there.folder, ROOT, 'pubsub-guarantees.yaml');
    const { app, services } = deriveTopology(loadConfig(file));
    const environment = JSON.parse(
      text(at(first.plan.outputs['environment'], 'PUBSUB_GUARANTEES')),
    ) as JsonObject;
    assert.deepEqual(environment['runBy'], app.runBy);
    assert.equal(environment['version'], 2);
    assert.equal(services.length, 4);
    for (const service of services) {
      const { name, variables, secrets } = service;
      const path = `${name === 'relay' ? 'workerPools' : 'services'}/${name}`;
      const { PUBSUB_GUARANTEES: json = '', ...others } = variablesOf(project.read('run', path));
      const expected = serviceSettings(app, service, {
        origin: originOf(name),
        caller: emailOf(`${name}-push`),
      });
      // `dev` has another address for the republisher.
      assert.deepEqual(JSON.parse(json), { ...expected, delay: environment['delay'] });
      assert.deepEqual(others, {
        ...variables,
        ...Object.fromEntries(Object.entries(secrets).map(([key, id]) => [key, `secret ${id}`])),
        DATABASE_URL: 'secret database-url',
      });
    }
  });

  test('the wake queue runs 40 tasks for each instance of the only service that it wakes', () => {
    assert.equal(at(project.read('cloudtasks', 'queues/wake'), 'rateLimits', 'maxConcurrentDispatches'), 400);
  });

  test('only a public service admits anyone, and only alwaysOn keeps CPU on', () => {
    const summarize = (name: string) => {
      const service = project.read('run', `services/${name}`);
      const container = at(service, 'template', 'containers');
      return [
        at(service, 'ingress'),
        at(service, 'invokerIamDisabled') ? 'anyone' : 'IAM',
        at(container, 'resources', 'cpuIdle') ? 'per request' : 'always',
        `${text(at(service, 'template', 'scaling', 'minInstanceCount'))}..${text(at(service, 'template', 'scaling', 'maxInstanceCount'))}`,
        at(container, 'resources', 'limits', 'memory'),
        at(service, 'template', 'vpcAccess', 'networkInterfaces', 'network'),
        [at(container, 'command'), at(container, 'args') ?? []].flat().map(text).join(' '),
      ]
        .map(text)
        .join(' ');
    };
    assert.deepEqual(['my-worker', 'api', 'live'].map(summarize), [
      'INGRESS_TRAFFIC_INTERNAL_ONLY IAM per request ..10 512Mi shop /cnb/process/my_worker',
      'INGRESS_TRAFFIC_ALL anyone per request ..3 1024Mi shop node --enable-source-maps api.mts',
      'INGRESS_TRAFFIC_ALL anyone always 1..10 512Mi shop /cnb/process/live',
    ]);
    const pool = project.read('run', 'workerPools/relay');
    assert.equal(at(pool, 'scaling', 'manualInstanceCount'), 1);
    assert.match(text(at(pool, 'template', 'containers', 'image')), /\/services:[\da-f]{64}$/);
    assert.deepEqual(at(first.plan.outputs['services'], 'relay'), {
      url: null,
      service_account: emailOf('relay-run'),
    });
    assert.equal(at(first.plan.outputs['services'], 'api', 'url'), originOf('api'));
  });

  test('pushes and sweeps go to the endpoint with a token of NAME-push, as the description says', () => {
    const { services = {} } = parseDescription(text(first.plan.outputs['desk']));
    for (const [name, subscriber, path] of [
      ['my-worker', 'billing', '/push'],
      ['api', 'search', '/pubsub'],
    ] as const) {
      const url = originOf(name) + path;
      const oidcToken = { serviceAccountEmail: emailOf(`${name}-push`), audience: originOf(name) };
      for (const id of [subscriber, `${subscriber}-return`]) {
        const { pushConfig, ackDeadlineSeconds } = project.read('pubsub', `subscriptions/${id}`) ?? {};
        assert.deepEqual(
          [pushConfig, ackDeadlineSeconds],
          [{ pushEndpoint: `${url}?subscription=${id}`, oidcToken }, 600],
        );
      }
      const job = project.read('cloudscheduler', `jobs/${name}-sweep`);
      assert.deepEqual(
        [at(job, 'httpTarget', 'uri'), at(job, 'httpTarget', 'oidcToken')],
        [`${url}?sweep`, oidcToken],
      );
      assert.partialDeepStrictEqual(services[name], {
        url,
        caller: oidcToken.serviceAccountEmail,
        sweepJob: job?.['name'],
      });
    }
    assert.deepEqual(project.read('pubsub', 'subscriptions/audit')?.['pushConfig'], {});
    assert.equal(project.read('cloudscheduler', 'jobs/relay-sweep'), undefined);
    assert.doesNotMatch(text(first.plan.outputs['desk']), /STRIPE_KEY|MODE/);
  });

  test("an account cannot publish to a function's output, or use another service's subscriber or secret", () => {
    const shared = [
      `account ${emailOf('republisher-caller')}: roles/iam.serviceAccountUser`,
      'project: roles/datastore.user',
      'queue delay: roles/cloudtasks.enqueuer',
      'secret database-url: roles/secretmanager.secretAccessor',
      'topic orders: roles/pubsub.publisher',
      'topic signups: roles/pubsub.publisher',
    ];
    const pulls = (name: string) => [
      `subscription ${name}: roles/pubsub.subscriber`,
      `subscription ${name}-return: roles/pubsub.subscriber`,
      `topic ${name}-dead-letters: roles/pubsub.publisher`,
    ];
    for (const [account, own] of Object.entries({
      'my-worker-run': [
        `account ${emailOf('my-worker-push')}: roles/iam.serviceAccountUser`,
        'queue wake: roles/cloudtasks.enqueuer',
        'topic billing-dead-letters: roles/pubsub.publisher',
      ],
      'api-run': [
        'secret stripe-key: roles/secretmanager.secretAccessor',
        'topic search-dead-letters: roles/pubsub.publisher',
      ],
      'relay-run': [...pulls('audit'), ...pulls('mail')],
      'live-run': pulls('mail'),
    })) {
      assert.deepEqual(grantsOf(first.plan, account), [...shared, ...own].toSorted(), account);
    }
  });

  test('alerts open for failing pushes, failing sweeps, a full memory and a blocked stream in a worker pool', () => {
    const pushes = alertOf(first.plan, 'failing pushes to api');
    assert.equal(at(pushes, 'alert_strategy', 'auto_close'), '1800s');
    const opensFor = (id: string, response: string): boolean =>
      opens(pushes, [
        {
          metric: 'pubsub.googleapis.com/subscription/push_request_count',
          resource: 'pubsub_subscription',
          labels: { 'resource.labels.subscription_id': id, 'metric.labels.response_class': response },
          points: [1, 1, 1, 1, 1],
        },
      ]);
    assert.deepEqual(
      [
        opensFor('search-return', 'remote_server_4xx'),
        opensFor('search', 'ack'),
        opensFor('billing', 'unreachable'),
      ],
      [true, false, false],
    );
    assert.deepEqual(
      checkMetricFilter(text(at(pushes, 'conditions', 'condition_threshold', 'filter')), 'ALIGN_SUM'),
      [],
    );

    for (const [title, type, labels, entry] of [
      ['failing sweeps', 'cloud_scheduler_job', { job_id: 'api-sweep' }, { severity: 'ERROR' }],
      [
        'memory of services',
        'cloud_run_revision',
        { service_name: 'api' },
        { jsonPayload: { event: 'memory_full' } },
      ],
      [
        'blocked subscribers',
        'cloud_run_worker_pool',
        { worker_pool_name: 'relay' },
        { jsonPayload: { event: 'order_blocked' } },
      ],
    ] as const) {
      const filter = text(at(alertOf(first.plan, title), 'conditions', 'condition_matched_log', 'filter'));
      assert.ok(passesLogFilter(filter, { resource: { type, labels }, ...entry }), title);
    }
    const dashboard = first.plan.resources.find(({ type }) => type === 'google_monitoring_dashboard');
    assert.match(text(dashboard?.values['dashboard_json']), /api\|live\|my-worker\|once/);
  });

  test('subscribers change between push and pull in place, and a service swaps with a worker pool', async () => {
    // `deploy` sets this too, because Google would block the name of the deleted queue.
    await writeFile(
      join(project.there.folder, ROOT, 'override.tf'),
      'module "guarantees" { keep_queues = ["wake"] }',
    );
    const { actions, losses, output } = await project.apply(
      SERVICES.replace('subscribers: [billing]', 'alwaysOn: true, $&')
        .replace('alwaysOn: true, subscribers: [audit]', 'subscribers: [audit]')
        .replace(', STRIPE_KEY: { secret: stripe-key }', ''),
    );
    // The old revision keeps its secret and its caller until the new revision is ready.
    assert.match(output, /"api"\]\S+service\[0\]: Modifications complete.*"api stripe-key"\]: Destroying/s);
    assert.doesNotMatch(actions.join('\n'), /"api".*iam_member\.push/);
    assert.deepEqual(losses, []);
    assert.deepEqual(
      actions
        .filter((action) => action.includes('.google_pubsub_subscription.'))
        .map((action) => action.split(' ')[0]),
      ['update', 'update', 'update', 'update'],
    );
    const billing = project.read('pubsub', 'subscriptions/billing');
    assert.deepEqual([billing?.['pushConfig'], billing?.['ackDeadlineSeconds']], [{}, 90]);
    assert.equal(
      at(project.read('pubsub', 'subscriptions/audit'), 'pushConfig', 'pushEndpoint'),
      `${originOf('relay')}/push?subscription=audit`,
    );
  });

  test('removing and restoring every service loses nothing', fullOnly, async () => {
    for (const config of [BASE, SERVICES]) {
      const { actions, losses } = await project.apply(config);
      assert.deepEqual(losses, []);
      assert.doesNotMatch(actions.join('\n'), /(create|delete) \S+\.google_pubsub_subscription\./);
    }
  });
});

test(
  'with serviceAccount, the services share that account and no grant is declared twice',
  needsProvider,
  async () => {
    const { there } = await newProject();
    const env = 'env: { KEY: { secret: stripe-key }, URL: { secret: database-url } }';
    const plan = await planStack(
      there,
      `${HEAD}${BASE.replace('audit: { topic: orders', '$&, inOrder: true')}serviceAccount: ${emailOf('shop')}
services:
  one: { command: node one.mts, subscribers: [billing], ${env} }
  two: { command: node two.mts, subscribers: [audit], ${env} }`,
    );
    const grants = plan.resources.filter(
      ({ values }) => values['member'] === `serviceAccount:${emailOf('shop')}`,
    );
    const distinct = grantsOf(plan, 'shop');
    // The plan does not know the accounts yet, so the grants on republisher-caller, one-push and two-push count as one.
    assert.equal(grants.filter(({ type }) => type === 'google_service_account_iam_member').length, 3);
    assert.equal(grants.length, distinct.length + 2);
    assert.ok(distinct.includes('queue wake: roles/cloudtasks.enqueuer'));
    assert.ok(distinct.includes('secret stripe-key: roles/secretmanager.secretAccessor'));
    assert.equal(at(plan.outputs['services'], 'two', 'service_account'), emailOf('shop'));
    assert.doesNotMatch(JSON.stringify(plan.resources), /one-run/);
  },
);

test('the wake queue has the limit of the config model, for functions and at both bounds', {
  skip: needsProvider.skip || fullOnly.skip,
}, async () => {
  const { there } = await newProject();
  const worker = (limit: number) =>
    `services: { worker: { command: a, subscribers: [billing], maxInstances: ${limit} } }\n`;
  const ledger = (keys = '') => `functions: { ledger: { kind: fifo, from: aaa, to: bbb, ${keys} } }\n`;
  for (const [programs, expected] of [
    [worker(2), wakeConcurrency([2])],
    [worker(126), wakeConcurrency([126])],
    [worker(50) + ledger(), wakeConcurrency([50], [20])],
    [worker(10) + ledger('maxInstances: 3'), wakeConcurrency([10], [3])],
    [ledger(), wakeConcurrency([], [20])],
  ] as const) {
    const config = `${HEAD}subscribers: { billing: { topic: orders, inOrder: true } }\n${programs}`;
    const { resources } = await planStack(there, config);
    const queue = resources.find(({ type }) => type === 'google_cloud_tasks_queue');
    assert.equal(at(queue?.values, 'rate_limits', 'max_concurrent_dispatches'), expected, programs);
  }
});

test('a service with an image needs no build, and no subscriber', {
  skip: needsProvider.skip || fullOnly.skip,
}, async () => {
  const { apply } = await newProject();
  const { actions } = await apply(
    'services: { api: { command: serve, image: registry.example/api, mount: /pubsub, env: { KEY: { secret: stripe-key } } } }',
  );
  assert.doesNotMatch(actions.join('\n'), /module\.(project|build)\b/);
  assert.match(actions.join('\n'), /scheduler_job\.sweep/);
});

test("created stores reach the services and Desk's pages, which admit only the users", {
  skip: needsProvider.skip || fullOnly.skip,
}, async () => {
  const { apply, read, there } = await newProject();
  there.apis.resources.set('compute/projects/demo-project/global/networks/shop', {});
  const { output, plan } =
    await apply(`subscribers: { billing: { topic: orders, store: redis, throttle: { limit: 5, per: 1s } } }
stores: { postgres: { create: true }, redis: { create: true }, network: shop }
republisher: { createApp: true, service: default }
desk: { users: [ana@example.com] }
services:
  worker: { command: node worker.mts, subscribers: [billing] }
  jobs: { command: node jobs.mts, alwaysOn: true }`);
  assertOrder(output, 'secret_version', 'services.*(service.service|worker_pool.pool)');
  for (const path of ['services/worker', 'workerPools/jobs']) {
    assert.partialDeepStrictEqual(variablesOf(read('run', path)), {
      DATABASE_URL: 'secret guarantees-postgres-url',
      REDIS_URL: 'secret guarantees-redis-url',
      NODE_EXTRA_CA_CERTS: '/etc/redis/ca.pem',
    });
    const mounts = listOf(objectOf(at(read('run', path), 'template', 'containers'))['volumeMounts']);
    assert.deepEqual(
      mounts.map(({ mountPath }) => mountPath),
      ['/etc/postgres', '/etc/redis'],
    );
  }
  assert.match(JSON.stringify(plan.resources.map(({ address }) => address)), /services_app_engine/);

  assertOrder(output, 'terraform_data.iap_agent', 'iam_member.proxy');
  const pages = read('run', 'services/desk-operate');
  assert.equal(pages?.['iapEnabled'], true);
  assert.match(text(at(pages, 'template', 'containers', 'image')), /\/desk:[\da-f]{64}$/);
  assert.partialDeepStrictEqual(variablesOf(pages), {
    DESK_MODE: 'operate',
    DESK_ROLES: 'ana@example.com=operator',
  });
  const people = plan.resources.filter(({ type }) => type.startsWith('google_iap_'));
  assert.deepEqual(
    people.map(({ values }) => values['member']),
    ['user:ana@example.com'],
  );
  assert.equal(plan.outputs['desk_url'], pages?.['uri']);
});
