import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { createGrpcClient } from '../../../../emulator/src/edge/grpc-call.ts';
import { definitionOf } from '../../../../emulator/src/edge/protos.ts';
import { seedFrom } from '../../../../emulator/src/seed/seed.ts';
import { SERVICES, SERVICE_TITLES } from '../../../../emulator/src/services.ts';
import { startStack } from '../../../../emulator/src/stack/stack.ts';
import { FIELDS_PAGE, regenerateFields, verdictsIn } from './fields.ts';

const page = readFileSync(FIELDS_PAGE, 'utf8');
const withVerdict = (text: string, wanted: string): readonly string[] =>
  [...verdictsIn(text)].flatMap(([field, verdict]) => (verdict === wanted ? field : []));

test("fields.md classifies every API method and field in Google's protobuf descriptors", () => {
  assert.deepEqual(withVerdict(regenerateFields(page), 'undecided'), []);
  assert.equal(regenerateFields(page), page, 'npm run conformance writes it');
});

test('regenerateFields marks an API field as undecided if fields.md does not list it', () => {
  assert.deepEqual(withVerdict(regenerateFields(page.replace('kmsKeyName', '')), 'undecided'), [
    'Pub/Sub Topic.kmsKeyName',
  ]);
});

test('the emulators reject every API field that fields.md lists as refused', async (t) => {
  const seed = seedFrom({
    project: 'demo-p',
    topics: { orders: { subscriptions: ['billing'] } },
    queues: ['q'],
  });
  const stack = await startStack({ seed });
  t.after(stack.close);
  const [project, topic, location] = ['', '/topics/orders', '/locations/us-central1'].map(
    (path) => `projects/demo-p${path}`,
  );
  const queue = `${location}/queues/q`;
  /** For each message type, builds a request that is valid apart from the tested field. */
  const requests: Record<string, (field: object, resource?: string) => [string, object]> = {
    Topic: (field) => ['CreateTopic', { name: `${topic}-2`, ...field }],
    Subscription: (field) => ['CreateSubscription', { topic, ...field }],
    CreateSnapshotRequest: (field) => [
      'CreateSnapshot',
      { subscription: `${project}/subscriptions/billing`, ...field },
    ],
    Policy: (policy, resource) => ['SetIamPolicy', { resource, policy }],
    Value: (a) => [
      'UpdateDocument',
      { document: { name: `${project}/databases/d/documents/c/d`, fields: { a } } },
    ],
    Queue: (field) => ['CreateQueue', { parent: location, queue: { name: `${queue}2`, ...field } }],
    HttpRequest: (field) => [
      'CreateTask',
      { parent: queue, task: { httpRequest: { url: 'https://localhost/', ...field } } },
    ],
  };
  const samples: Record<string, unknown> = {
    tags: { a: 'b' },
    messageTransforms: [{}],
    auditConfigs: [{}],
    stackdriverLoggingConfig: { samplingRatio: 1 },
  };
  for (const service of SERVICES) {
    const client = createGrpcClient(stack.addresses[service], definitionOf(service));
    t.after(client.close);
    for (const key of withVerdict(page, 'refused').filter((each) =>
      each.startsWith(SERVICE_TITLES[service]),
    )) {
      const [message = '', field = ''] = key.slice(SERVICE_TITLES[service].length + 1).split('.');
      const answer =
        message === 'methods'
          ? client.stream(field).end({}).toArray()
          : client.call(
              ...requests[message]!({ [field]: samples[field] ?? {} }, service === 'tasks' ? queue : topic),
            );
      await assert.rejects(
        answer,
        message === 'Value' ? { code: 3, details: new RegExp(field) } : { code: 12 },
        key,
      );
    }
  }
});
