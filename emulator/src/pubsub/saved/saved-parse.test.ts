import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { manualClock } from '../../time/manual-clock.ts';
import { createRegistry } from '../registry.ts';
import { toPlain } from '../../json/large-json.ts';
import { runAtOnce } from '../../collections/steps.ts';
import { preparePubsub, capturePubsub } from './saved.ts';
import { newSubscription } from '../settings/subscription-config.ts';
import { newTopic } from '../settings/topic-config.ts';
import type { Subscription } from '../wire.ts';

const TOPIC = 'projects/p/topics/orders';
const SUB = 'projects/p/subscriptions/work';
const SNAPSHOT = 'projects/p/snapshots/shot';
const NOW = Date.UTC(2030, 0, 1);
const registry = () => createRegistry({ clock: manualClock(NOW) });
const PLAIN = {
  name: SUB,
  topic: TOPIC,
  pushConfig: null,
  ackDeadlineSeconds: 0,
  messageRetentionDuration: null,
  labels: {},
  enableMessageOrdering: true,
  expirationPolicy: null,
  deadLetterPolicy: null,
  retryPolicy: null,
  filter: '',
  retainAckedMessages: false,
  detached: false,
  enableExactlyOnceDelivery: false,
} as const satisfies Subscription;

/** Generates attribute names and ordering keys, including names with a special meaning in JavaScript. */
const key = fc.oneof(fc.string({ unit: 'binary' }), fc.constantFrom('__proto__', 'constructor', 'toString'));
const published = fc.record({
  data: fc.uint8Array({ maxLength: 300 }).map((data) => Buffer.from(data)),
  attributes: fc.array(fc.tuple(key, fc.string({ unit: 'binary' }))).map((all) => Object.fromEntries(all)),
  orderingKey: fc.oneof(fc.constant(''), key),
});

test('arbitrary messages survive a save and load unchanged and in order', () => {
  fc.assert(
    fc.property(fc.array(published, { maxLength: 20 }), (messages) => {
      const first = registry();
      first.createTopic(newTopic({ name: TOPIC, labels: {}, messageRetentionDuration: null }));
      first.createSubscription(newSubscription(PLAIN, false));
      first.publish(
        TOPIC,
        messages.map((message) => ({ ...message, messageId: '', publishTime: null })),
      );
      const second = registry();
      const saved = JSON.parse(JSON.stringify(toPlain(capturePubsub(first)))) as object;
      runAtOnce(preparePubsub(second, saved))();
      const held = (all: typeof first) =>
        all
          .subscription(SUB)
          .delivery.unacked()
          .map(({ message, publishTimeMs, bytes }) => ({ message, publishTimeMs, bytes }));
      assert.deepEqual(held(second), held(first));
      assert.deepEqual(
        { ...toPlain(capturePubsub(second)), nextMessageId: '' },
        { ...saved, nextMessageId: '' },
      );
    }),
  );
});

const topics = [{ name: TOPIC }];
const sub = (fields: object) => ({ topics, subscriptions: [{ name: SUB, topic: TOPIC, ...fields }] });
const messages = [{ messageId: '7', publishTime: '2030-01-01T00:00:00Z', data: 'eA==' }];
const shot = { name: SNAPSHOT, topic: TOPIC, expireTime: '2030-01-02T00:00:00Z' };

const REFUSED: readonly (readonly [saved: unknown, says: string])[] = [
  [undefined, 'pubsub is missing. Expected: an object.'],
  [[], 'pubsub is []. Expected: an object.'],
  [
    { topic: [] },
    'pubsub.topic is an unknown field. Expected: topics, subscriptions, schemas, snapshots, messages, nextMessageId.',
  ],
  [{ topics: {} }, 'pubsub.topics is {}. Expected: a list.'],
  [{ topics: [{}] }, 'pubsub.topics[0].name is missing. Expected: a string.'],
  [{ topics: [null] }, 'pubsub.topics[0] is null. Expected: an object.'],
  [{ topics: [...topics, ...topics] }, `pubsub.topics[1].name is "${TOPIC}". Expected: each one once.`],
  [
    { topics: [{ name: 'orders\nx' }] },
    'pubsub.topics[0] is refused: Invalid resource name given (name=orders x). Refer to https://cloud.google.com/pubsub/docs/pubsub-basics#resource_names for more information.',
  ],
  [
    { topics: [{ name: TOPIC, messageRetentionDuration: '1s' }] },
    'pubsub.topics[0] is refused: Invalid message_retention_duration (seconds): 1. It must be between 600 and 2678400.',
  ],
  [
    { topics: [{ name: TOPIC, kmsKeyName: 'k' }] },
    'pubsub.topics[0] is refused: Invalid kms_key_name: k. The expected format is projects/*/locations/*/keyRings/*/cryptoKeys/*.',
  ],
  [
    { topics: [{ name: TOPIC, tags: { a: 'b' } }] },
    'pubsub.topics[0] is refused: topic.tags is not implemented by this server',
  ],
  [
    { topics: [{ name: TOPIC, ingestionDataSourceSettings: { awsMsk: { topic: 'a' } } }] },
    'pubsub.topics[0] is refused: Missing required fields for AwsMsk ingestion settings: cluster_arn, aws_role_arn, gcp_service_account',
  ],
  [{ topics: [{ name: TOPIC, labels: { a: 1 } }] }, 'pubsub.topics[0].labels.a is 1. Expected: a string.'],
  [
    { topics: [{ name: TOPIC, retained: ['7'] }] },
    'pubsub.topics[0].retained[0] is "7". Expected: the ID of one of pubsub.messages.',
  ],
  [
    { topics: [{ name: TOPIC, retained: ['7', '7'] }], messages },
    'pubsub.topics[0].retained[1] is "7". Expected: each one once.',
  ],
  [
    sub({ ackDeadlineSeconds: 'x' }),
    'pubsub.subscriptions[0].ackDeadlineSeconds is "x". Expected: an integer from 0 to 2147483647.',
  ],
  [
    sub({ ackDeadlineSeconds: 5 }),
    'pubsub.subscriptions[0] is refused: Invalid ack_deadline_seconds: 5. It must be between 10 and 600.',
  ],
  [
    sub({ filter: 'attributes' }),
    "pubsub.subscriptions[0] is refused: Invalid filter given (filter=attributes): '.' or ':' expected at character 11, found the end.",
  ],
  [
    sub({ retryPolicy: { minimumBackoff: '1m' } }),
    'pubsub.subscriptions[0].retryPolicy.minimumBackoff is "1m". Expected: a duration in seconds as in 10s or 0.5s.',
  ],
  [sub({ detached: 'yes' }), 'pubsub.subscriptions[0].detached is "yes". Expected: true, false.'],
  [
    sub({ topic: 'projects/p/topics/other' }),
    `pubsub.subscriptions[0].topic is "projects/p/topics/other". Expected: the name of one of pubsub.topics, _deleted-topic_.`,
  ],
  [
    sub({ pushConfig: { pushEndpoint: 'http://x', oidcToken: { serviceAccountEmail: 'a@b' } } }),
    'pubsub.subscriptions[0] is refused: push_config.oidc_token is not implemented by this server',
  ],
  [
    sub({ pushConfig: { pushEndpoint: 'http://x', pubsubWrapper: {}, noWrapper: {} } }),
    'pubsub.subscriptions[0].pushConfig has pubsubWrapper and noWrapper. Expected: only one of them.',
  ],
  [
    sub({ unacknowledged: [{ messageId: '7', failures: -1 }] }),
    'pubsub.subscriptions[0].unacknowledged[0].failures is -1. Expected: an integer from 0 to 9007199254740991.',
  ],
  [
    sub({ unacknowledged: [{ messageId: '8' }] }),
    'pubsub.subscriptions[0].unacknowledged[0].messageId is "8". Expected: the ID of one of pubsub.messages.',
  ],
  [
    { topics, messages, snapshots: [{ ...shot, messages: ['7'], expireTime: 'soon' }] },
    'pubsub.snapshots[0].expireTime is "soon". Expected: a time as in 2030-01-31T23:59:59.123Z.',
  ],
  [{ messages: [{ ...messages[0], data: 'é' }] }, 'pubsub.messages[0].data is "é". Expected: base64.'],
  [
    { messages: [{ ...messages[0], messageId: '07' }] },
    'pubsub.messages[0].messageId is "07". Expected: a string of 1 to 19 digits.',
  ],
  [{ messages: [...messages, ...messages] }, 'pubsub.messages[1].messageId is "7". Expected: each one once.'],
  [
    { messages: [{ ...messages[0], attributes: { 'a b': {} } }] },
    'pubsub.messages[0].attributes["a b"] is {}. Expected: a string.',
  ],
  [{ nextMessageId: 5 }, 'pubsub.nextMessageId is 5. Expected: a string of 1 to 19 digits.'],
];

for (const [saved, says] of REFUSED) {
  test(`load rejects an invalid state and changes nothing: ${says.slice(0, 60)}`, () => {
    const held = registry();
    runAtOnce(
      preparePubsub(held, { ...sub({ unacknowledged: [{ messageId: '7', failures: 2 }] }), messages }),
    )();
    const before = toPlain(capturePubsub(held));
    const state = held.subscription(SUB);
    assert.throws(() => runAtOnce(preparePubsub(held, saved)), { name: 'SavedError', message: says });
    assert.deepEqual(toPlain(capturePubsub(held)), before);
    assert.equal(held.subscription(SUB), state);
  });
}

test('load accepts a minimal state and fills in defaults for omitted fields', () => {
  const held = registry();
  runAtOnce(
    preparePubsub(held, {
      ...sub({ unacknowledged: [{ messageId: '7' }] }),
      snapshots: [{ ...shot, messages: ['7'] }],
      messages: [...messages, { messageId: '99', publishTime: '2030-01-01T00:00:00Z' }],
    }),
  )();
  assert.deepEqual(
    held.subscription(SUB).config(),
    newSubscription({ ...PLAIN, enableMessageOrdering: false }, false),
  );
  assert.deepEqual(
    held.snapshots.messages(SNAPSHOT).map(({ message }) => message.data.toString()),
    ['x'],
  );
  assert.equal(held.topicSubscriptions(TOPIC).length, 1);
  const {
    messageIds: [id],
  } = held.publish(TOPIC, [
    { data: Buffer.from('y'), attributes: {}, messageId: '', publishTime: null, orderingKey: '' },
  ]);
  assert.ok(BigInt(id!) > 99n);
});

test('after a load, new message IDs are higher than all saved and previously issued IDs', () => {
  const held = registry();
  const publish = () => {
    const content = {
      data: Buffer.from('y'),
      attributes: {},
      messageId: '',
      publishTime: null,
      orderingKey: '',
    };
    return held.publish(TOPIC, [content]).messageIds[0];
  };
  runAtOnce(preparePubsub(held, { topics, nextMessageId: '8000000000000000000' }))();
  assert.equal(publish(), '8000000000000000000');
  const top = { ...messages[0], messageId: '8000000000000000007' };
  runAtOnce(
    preparePubsub(held, { ...sub({ unacknowledged: [{ messageId: top.messageId }] }), messages: [top] }),
  )();
  assert.equal(publish(), '8000000000000000008');
  runAtOnce(preparePubsub(held, { topics }))();
  assert.equal(publish(), '8000000000000000009', 'and never go back');
});
