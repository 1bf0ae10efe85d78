/**
 * Checks the Terraform plan for Desk: its processes start with the planned variables, every dead letter reaches it, and
 * viewers cannot write.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import { parseDescription } from 'pubsub-guarantees/desk';
import { startFirestore, systemClock } from 'pubsub-guarantees-emulator';
import { at, last, text } from './facts/values.ts';
import { passesLogFilter } from './filters.ts';
import type { JsonObject } from './module.ts';
import { accountOf, environmentOf, isWorker, uriOf } from './planned-functions.ts';
import { KEPT, type Planned, readPlan } from './plans.ts';
import { opens } from './evaluate-alert.ts';

const ROOT = new URL('../../../', import.meta.url);
const { resources, description } = await readPlan('redis');
const described = parseDescription(JSON.stringify(description));
const ofType = (type: string): readonly Planned[] => resources.filter((one) => one.type === `google_${type}`);
const named = (type: string, name: string): Planned =>
  ofType(type).find(({ values }) => values['name'] === name) ?? assert.fail(`no ${type} ${name} is planned`);
const worker = resources.find(isWorker)!;
const grantsOf = (service: Planned): readonly JsonObject[] =>
  resources
    .map(({ values }) => values)
    .filter(({ member, role }) => role !== undefined && member === `serviceAccount:${accountOf(service)}`);

test("Desk parses each example's deployment description, which lists its functions and subscribers", async () => {
  for (const name of KEPT) {
    const plan = await readPlan(name);
    assert.deepEqual(
      parseDescription(JSON.stringify(plan.description)).functions.map(({ consumer }) => consumer),
      [
        ...plan.resources.flatMap((one) => environmentOf(one)['CONSUMER'] ?? []),
        ...(name === 'stack' ? ['billing'] : []),
      ],
    );
  }
});

test('each Desk web service starts with its planned variables and uses its own IAP audience', async () => {
  const { readConfig } = (await import(new URL('desk/src/deployed/config.ts', ROOT).href)) as {
    readConfig: (environment: object) => Record<string, unknown>;
  };
  for (const mode of ['view', 'operate']) {
    assert.partialDeepStrictEqual(readConfig(environmentOf(named('cloud_run_v2_service', `desk-${mode}`))), {
      mode,
      description: described,
      audience: `/projects/123456789012/locations/europe-west1/services/desk-${mode}`,
      roles: new Map([['example.com', 'operator']]),
    });
  }
});

test('the desk-view account is read-only, and viewers have no access to desk-operate', () => {
  const view = named('cloud_run_v2_service', 'desk-view');
  const doctor = 'projects/demo-project/roles/desk_doctor';
  assert.deepEqual(
    grantsOf(view)
      .map(({ role }) => text(role))
      .toSorted(),
    // The example has two queues.
    [
      doctor,
      'roles/cloudtasks.viewer',
      'roles/cloudtasks.viewer',
      'roles/datastore.viewer',
      'roles/monitoring.viewer',
    ],
  );
  assert.deepEqual(
    new Set(
      resources.flatMap(({ type, values }) => (values['role'] === 'roles/cloudtasks.viewer' ? type : [])),
    ),
    new Set(['google_cloud_tasks_queue_iam_member']),
  );
  for (const permission of text(named('project_iam_custom_role', doctor).values['permissions']).split(','))
    assert.match(permission, /\.(get|list|getIamPolicy)$/);
  assert.doesNotMatch(JSON.stringify(view), /"(secret|vpc_access)"/);
  assert.deepEqual(
    ofType('iap_web_cloud_run_service_iam_member').map(({ values }) => [
      values['cloud_run_service_name'],
      values['member'],
    ]),
    [
      ['desk-operate', 'group:on-call@example.com'],
      ['desk-view', 'domain:example.com'],
    ],
  );
});

test("Desk's worker and the operators' service can read and delete the tasks of each delay queue", () => {
  for (const service of [worker, named('cloud_run_v2_service', 'desk-operate')]) {
    assert.deepEqual(
      grantsOf(service)
        .filter(({ role }) => text(role).startsWith('roles/cloudtasks.'))
        .map(({ name, role }) => `${last(name)} ${last(role)}`)
        .toSorted(),
      ['delay-a', 'delay-b'].flatMap((queue) => [
        `${queue} cloudtasks.taskDeleter`,
        `${queue} cloudtasks.viewer`,
      ]),
    );
  }
});

test("a return topic has only its function's subscription, and Desk may publish to it", () => {
  for (const { source, returnTopic } of described.functions) {
    const own = ofType('pubsub_subscription').filter(({ values }) => values['topic'] === returnTopic);
    assert.deepEqual(
      own.map(({ values }) => values),
      [{ ...named('pubsub_subscription', last(source)).values, name: last(returnTopic), topic: returnTopic }],
    );
    for (const service of [worker, named('cloud_run_v2_service', 'desk-operate')])
      assert.ok(grantsOf(service).some(({ topic }) => topic === last(returnTopic)));
  }
});

test('every dead-letter topic pushes to the Desk worker, with 31 days of retention and a backlog alert', () => {
  const topics = resources.flatMap((one) => environmentOf(one)['DEAD_LETTER_TOPIC'] ?? []);
  assert.equal(topics.length, 6);
  for (const topic of topics) {
    const { values } = named('pubsub_subscription', topic);
    const readers = ofType('pubsub_subscription').filter((each) => last(each.values['topic']) === topic);
    assert.equal(readers.length, 1, 'a second subscription would keep an erased dead letter');
    assert.deepEqual(
      [
        last(values['topic']),
        at(values, 'push_config', 'oidc_token', 'audience'),
        values['message_retention_duration'],
        values['dead_letter_policy'],
      ],
      [topic, uriOf(worker), '2678400s', undefined],
    );
    assert.ok(
      Number(values['ack_deadline_seconds']) > Number(at(worker.values, 'service_config', 'timeout_seconds')),
    );
    const alert = resources.find(({ address }) => address.endsWith(`.backlog["${topic}"]`));
    assert.ok(
      opens(alert!.values, [
        {
          metric: 'pubsub.googleapis.com/subscription/oldest_unacked_message_age',
          resource: 'pubsub_subscription',
          labels: { 'resource.labels.subscription_id': topic },
          points: [601, 661],
        },
      ]),
    );
  }
});

test('the Desk worker stores a pushed dead letter and logs a line that matches the planned alert', async (t) => {
  const firestore = await startFirestore({ clock: systemClock() });
  t.after(async () => firestore.close());
  const { serve } = (await import(new URL('functions/src/serve.ts', ROOT).href)) as {
    serve: (environment: object, target: string, instance: object) => Promise<RequestListener>;
  };
  const lines: string[] = [];
  const listener = await serve(
    { ...environmentOf(worker), FIRESTORE_EMULATOR_HOST: firestore.address },
    text(at(worker.values, 'build_config', 'entry_point')),
    {
      write: (line: string) => lines.push(line),
      stopping: () => ({ stop: t.signal, counted: (handler: unknown) => handler, hasBegun: () => false }),
    },
  );
  const server = createServer({ keepAliveTimeout: 0 }, listener).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => server.close());
  const { port } = server.address() as AddressInfo;

  const post = async (url: string, body: object): Promise<void> => {
    const request = {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
    };
    const response = await fetch(url.replace(uriOf(worker), `http://127.0.0.1:${port}`), request);
    assert.ok(response.ok, await response.text());
  };
  const { values } = named('pubsub_subscription', 'reminders-dead-letters');
  await post(text(at(values, 'push_config', 'push_endpoint')), {
    message: { messageId: '1', data: 'AA==', publishTime: new Date().toISOString() },
    subscription: `projects/demo-project/subscriptions/${text(values['name'])}`,
  });
  await post(text(at(named('cloud_scheduler_job', 'desk-worker-sweep').values, 'http_target', 'uri')), {});

  const stored =
    lines.find((line) => line.includes('"deadLetterConsumer":"reminders"')) ?? assert.fail(lines.join('\n'));
  const alert = resources.find(({ address }) => address.endsWith('.log["stored"]'));
  const entry = {
    resource: { type: 'cloud_run_revision', labels: { service_name: text(worker.values['name']) } },
    jsonPayload: JSON.parse(stored) as JsonObject,
  };
  assert.ok(passesLogFilter(text(at(alert?.values, 'conditions', 'condition_matched_log', 'filter')), entry));
});

/**
 * Listing a topic's subscriptions needs `pubsub.topics.get`: https://cloud.google.com/pubsub/docs/access-control. Every
 * request that this test does not know is denied.
 */
for (const name of ['desk-view', 'desk-operate'])
  test(`${name} shows a lagging subscription with its planned roles`, async () => {
    const load = (path: string) => import(new URL(`shared/src/${path}`, ROOT).href);
    const { googleCloud } = await load('desk/diagnosis/rest-cloud.ts');
    const { deskWorld, EDITOR } = await load('fixtures/desk-world.ts');
    const { perform } = await load('desk/perform.ts');
    const { desk, clock } = deskWorld();
    const rights = grantsOf(named('cloud_run_v2_service', name)).flatMap(({ role }) => {
      const custom = ofType('project_iam_custom_role').find(({ values }) => values['name'] === role);
      return text(custom?.values['permissions'] ?? role).split(',');
    });
    const cloud = googleCloud(async (url: string) => {
      if (url.endsWith('/topics/out/subscriptions') && rights.includes('pubsub.topics.get'))
        return Response.json({ subscriptions: ['projects/p/subscriptions/invoices'] });
      if (!/timeSeries\?.*invoices/.test(url) || !rights.includes('roles/monitoring.viewer'))
        return Response.json({}, { status: 403 });
      const value = { int64Value: url.includes('oldest_unacked_message_age') ? '10800' : '503' };
      const points = [{ interval: { endTime: new Date(clock.now()).toISOString() }, value }];
      return Response.json({ timeSeries: [{ points }] });
    });
    const { view } = await clock.until(perform({ ...desk, cloud }, EDITOR, 'overview', {}));
    assert.match(JSON.stringify(view), /"invoices","subscription".*503 unacknowledged, oldest 3 hours/);
  });
