import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { camelCase, fromJson } from '../../edge/proto-json.ts';
import { pubsubType } from '../../edge/protos.ts';
import { createTokenSigner } from '../../identity.ts';
import { manualClock } from '../../time/manual-clock.ts';
import { subscriptionName, testServer, topicName } from '../test-server.ts';

const NAMES = {
  Topic: topicName('orders'),
  Subscription: subscriptionName('mailer'),
  Snapshot: 'projects/test-project/snapshots/saved',
};
type Resource = keyof typeof NAMES;

const schema = 'projects/test-project/schemas/text';
const deadLetterTopic = NAMES.Topic;
const RETRY = { minimumBackoff: '3s', maximumBackoff: '40s' };
const PUSH = { pushEndpoint: 'http://127.0.0.1:1/unused', attributes: { 'x-goog-version': 'v1' } };
const TOKEN = { serviceAccountEmail: 'pusher@test-project.iam.gserviceaccount.com' };
const RAW = { noWrapper: { writeMetadata: true } };
const REGIONS = { allowedPersistenceRegions: ['us-east1'] };
const BUCKET = { bucket: 'files', state: 'CLOUD_STORAGE_PERMISSION_DENIED' };

async function start(t: TestContext, type: Resource, path: string) {
  const clock = manualClock(0);
  const { server, call, create, pubsub } = await testServer(t, clock, createTokenSigner(clock));
  await create('orders', 'mailer');
  await call('CreateSnapshot', { name: NAMES.Snapshot, subscription: NAMES.Subscription });
  await pubsub.createSchema('text', 'AVRO', '{"type":"record","name":"Text","fields":[]}');
  const url = `http://${server.address}/v1/${NAMES[type]}`;
  const [field = ''] = camelCase(path).split('.');
  const request = (value: unknown, updateMask: string) => ({
    [type.toLowerCase()]: { name: NAMES[type], [field]: value },
    updateMask,
  });
  const grpc = (value: unknown, mask: string) =>
    call(`Update${type}`, fromJson(pubsubType(`Update${type}Request`), request(value, mask)));
  const rest = async (value: unknown, mask: string) => {
    const response = await fetch(url, { method: 'PATCH', body: JSON.stringify(request(value, mask)) });
    assert.equal(response.status, 200, await response.text());
  };
  const read = async () => ((await (await fetch(url)).json()) as Record<string, unknown>)[field];
  return { field, grpc, rest, read };
}

const UPDATES: readonly (readonly [
  Resource,
  mask: string,
  before: unknown,
  sent: unknown,
  after: unknown,
])[] = [
  [
    'Subscription',
    'retry_policy.minimum_backoff',
    RETRY,
    { minimumBackoff: '7s', maximumBackoff: '9s' },
    { ...RETRY, minimumBackoff: '7s' },
  ],
  [
    'Subscription',
    'retry_policy.minimum_backoff,retry_policy.maximum_backoff',
    { minimumBackoff: '1s', maximumBackoff: '2s' },
    RETRY,
    RETRY,
  ],
  ['Subscription', 'retry_policy.maximum_backoff', null, null, undefined],
  [
    'Subscription',
    'retry_policy.maximum_backoff.seconds',
    RETRY,
    { maximumBackoff: '9s' },
    { ...RETRY, maximumBackoff: '9s' },
  ],
  [
    'Subscription',
    'dead_letter_policy.max_delivery_attempts',
    { deadLetterTopic },
    { maxDeliveryAttempts: 9 },
    { deadLetterTopic, maxDeliveryAttempts: 9 },
  ],
  ['Subscription', 'expiration_policy.ttl', { ttl: '864000s' }, null, {}],
  ['Subscription', 'push_config.push_endpoint', null, PUSH, PUSH],
  ['Subscription', 'push_config.push_endpoint,push_config.attributes', { ...PUSH, ...RAW }, {}, {}],
  [
    'Subscription',
    'push_config.oidc_token.audience',
    { ...PUSH, oidcToken: TOKEN },
    { oidcToken: { audience: 'shop' } },
    { ...PUSH, oidcToken: { ...TOKEN, audience: 'shop' } },
  ],
  ['Subscription', 'push_config.no_wrapper.write_metadata', PUSH, RAW, { ...PUSH, ...RAW }],
  [
    'Subscription',
    'push_config.pubsub_wrapper',
    { ...PUSH, ...RAW },
    { pubsubWrapper: {} },
    { ...PUSH, pubsubWrapper: {} },
  ],
  [
    'Topic',
    'message_storage_policy.enforce_in_transit',
    REGIONS,
    { enforceInTransit: true },
    { ...REGIONS, enforceInTransit: true },
  ],
  [
    'Topic',
    'ingestion_data_source_settings.cloud_storage.avro_format',
    { cloudStorage: BUCKET },
    { cloudStorage: { avroFormat: {} } },
    { cloudStorage: { ...BUCKET, avroFormat: {} } },
  ],
  [
    'Topic',
    'schema_settings.schema,schema_settings.encoding',
    null,
    { schema, encoding: 'JSON' },
    { schema, encoding: 'JSON' },
  ],
  [
    'Topic',
    'schema_settings.encoding.extra',
    { schema, encoding: 'JSON' },
    { encoding: 'BINARY' },
    { schema, encoding: 'BINARY' },
  ],
];

for (const [type, mask, before, sent, after] of UPDATES) {
  test(`Update${type} applies only ${mask}, over gRPC and REST`, async (t) => {
    const { field, grpc, rest, read } = await start(t, type, mask);
    for (const update of [
      () => grpc(sent, mask),
      () => rest(sent, mask),
      () => rest(sent, camelCase(mask)),
    ]) {
      await grpc(before, field);
      await update();
      assert.deepEqual(await read(), after);
    }
  });
}

const REJECTIONS: readonly (readonly [Resource, mask: string, sent: unknown, error: RegExp])[] = [
  ['Subscription', 'retry_policy.minimum_backoff,retry_policy.nonsense', RETRY, /cannot be updated/],
  ['Subscription', 'retry_policy.minimum_backoff', { minimumBackoff: '601s' }, /must be between/],
  ['Subscription', 'push_config.no_wrapper', { ...PUSH, ...RAW }, /needs push_config.push_endpoint/],
  ['Subscription', 'bigquery_config.table', { table: 'a.b.c' }, /UNIMPLEMENTED/],
  [
    'Topic',
    'ingestion_data_source_settings.cloud_storage.state',
    { cloudStorage: BUCKET },
    /cannot be updated/,
  ],
  ['Snapshot', 'labels.team', { team: 'shop' }, /Name a whole field/],
  ['Snapshot', 'expire_time.seconds', '2030-01-01T00:00:00Z', /cannot be updated/],
];

for (const [type, mask, sent, error] of REJECTIONS) {
  test(`Update${type} fails and changes nothing if it cannot apply ${mask}`, async (t) => {
    const { grpc, read } = await start(t, type, mask);
    const before = await read();
    await assert.rejects(grpc(sent, mask), error);
    assert.deepEqual(await read(), before);
  });
}
