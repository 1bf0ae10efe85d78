/** The request that a push endpoint receives: the wrapped and unwrapped formats, and the token. */
import assert from 'node:assert/strict';
import { createPublicKey, type JsonWebKey, verify } from 'node:crypto';
import { of, until, type PubsubCase, same } from '../expect.ts';
import { envelope, type Endpoint, type Pushed } from '../endpoint.ts';
import { PROTO, PUSH, PUSH_TOKENS, UNWRAPPING } from '../sources.ts';
import type { Fields, PubsubWorld } from '../world.ts';

const wrapped = of('Push, wrapped');
const unwrapped = of('Push, unwrapped');
const token = of('Push, authenticated');
const SUB = 'orders-sub';
const ACCOUNT = 'pusher@example.iam.gserviceaccount.com';

/** Publishes one message to a push subscription, and returns the request that the endpoint received. */
async function pushed(
  world: PubsubWorld,
  message: Fields,
  { push = {}, subscription = {} }: Readonly<{ push?: Fields; subscription?: Fields }> = {},
): Promise<Pushed & Readonly<{ id: string; endpoint: Endpoint }>> {
  const endpoint = await world.endpoint();
  const pushConfig = { pushEndpoint: endpoint.url, ...push };
  await world.create('orders', SUB, { pushConfig, ...subscription });
  const [id = ''] = await world.publish('orders', message);
  await until(() => endpoint.got.length > 0, 'pushed', 8_000);
  return { ...(endpoint.got[0] ?? assert.fail()), id, endpoint };
}

const DATA = Buffer.from('00fffe80c328', 'hex');
const bare = { push: { noWrapper: { writeMetadata: false } } };
const metadata = { push: { noWrapper: { writeMetadata: true } } };

/** Verifies the token's signature with the stack's keys, and returns its claims. */
function claims(world: PubsubWorld, { headers: { authorization = '' } }: Pushed): Record<string, unknown> {
  assert.match(authorization, /^Bearer .+\..+\./, 'the push has no Authorization header with a token');
  const [header = '', payload = '', signature = ''] = authorization.replace(/^Bearer /, '').split('.');
  const [key = assert.fail('there is no public key to check the token')] = world.keys().keys;
  const signed = Buffer.from(`${header}.${payload}`);
  const publicKey = createPublicKey({ key: key as JsonWebKey, format: 'jwk' });
  assert.ok(
    verify('RSA-SHA256', signed, publicKey, Buffer.from(signature, 'base64url')),
    'the signature is wrong',
  );
  return JSON.parse(Buffer.from(payload, 'base64url').toString()) as Record<string, unknown>;
}

export const pushForm: readonly PubsubCase[] = [
  wrapped(
    'A wrapped push body has the subscription name and the base64-encoded data',
    PUSH,
    async (world) => {
      const got = await pushed(world, { data: DATA });
      const { subscription, message } = envelope(got);
      same([subscription, message['data']], [world.subscription(SUB), DATA.toString('base64')]);
    },
  ),
  wrapped('A wrapped push has the content type application/json', PUSH, async (world) => {
    assert.match((await pushed(world, { data: DATA })).headers['content-type'] ?? '', /^application\/json/);
  }),
  wrapped("A wrapped push body has the message's attributes", PUSH, async (world) => {
    const attributes = { colour: 'blue', käse: 'ü' };
    const got = await pushed(world, { data: DATA, attributes });
    same(envelope(got).message['attributes'], attributes);
  }),
  wrapped('A wrapped push body has both messageId and message_id', PUSH, async (world) => {
    const got = await pushed(world, { data: DATA });
    const { messageId, message_id: snake } = envelope(got).message;
    same([messageId, snake], [got.id, got.id]);
  }),
  wrapped('A wrapped push body has both publishTime and publish_time', PUSH, async (world) => {
    const got = await pushed(world, { data: DATA });
    const { publishTime, publish_time: snake } = envelope(got).message;
    assert.match(String(publishTime), /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z$/);
    same(publishTime, snake);
  }),
  wrapped("A wrapped push body has the message's ordering key", PUSH, async (world) => {
    const subscription = { enableMessageOrdering: true };
    const got = await pushed(world, { data: DATA, orderingKey: 'k' }, { subscription });
    same(
      envelope(got).message['orderingKey'],
      'k',
      `the message has ${Object.keys(envelope(got).message).join()}`,
    );
  }),
  wrapped(
    'A wrapped push body has the delivery attempt if there is a dead-letter policy',
    PUSH,
    async (world) => {
      await world.pubsub.createTopic('orders');
      const deadLetterPolicy = { deadLetterTopic: world.topic('orders'), maxDeliveryAttempts: 5 };
      const got = await pushed(world, { data: DATA }, { subscription: { deadLetterPolicy } });
      same(envelope(got).deliveryAttempt, 1, `the body has ${Object.keys(envelope(got)).join()}`);
    },
  ),
  wrapped(
    'A wrapped push body has no delivery attempt if there is no dead-letter policy',
    PUSH,
    async (world) => {
      same('deliveryAttempt' in envelope(await pushed(world, { data: DATA })), false);
    },
  ),
  wrapped('A wrapped push body has no data for a message with only attributes', PROTO, async (world) => {
    const got = await pushed(world, { attributes: { only: 'attributes' } });
    assert.ok([undefined, ''].includes(envelope(got).message['data'] as string | undefined));
  }),

  unwrapped('An unwrapped push body is the message data, byte for byte', UNWRAPPING, async (world) => {
    same((await pushed(world, { data: DATA }, bare)).body, DATA);
  }),
  unwrapped(
    'An unwrapped push without write_metadata has no attribute or metadata headers',
    UNWRAPPING,
    async (world) => {
      const { headers } = await pushed(world, { data: DATA, attributes: { colour: 'blue' } }, bare);
      const sent = Object.keys(headers).filter(
        (name) => name.startsWith('x-goog-pubsub') || name === 'colour',
      );
      same(sent, []);
    },
  ),
  unwrapped(
    'An unwrapped push with write_metadata sends each attribute as a header',
    UNWRAPPING,
    async (world) => {
      const { headers } = await pushed(
        world,
        { data: DATA, attributes: { tenant: 'a', 'x-colour': 'b c' } },
        metadata,
      );
      same([headers['tenant'], headers['x-colour']], ['a', 'b c']);
    },
  ),
  unwrapped(
    'With write_metadata, the message ID, publish time and subscription are headers',
    UNWRAPPING,
    async (world) => {
      const { headers, id } = await pushed(world, { data: DATA }, metadata);
      same(headers['x-goog-pubsub-message-id'], id);
      assert.match(String(headers['x-goog-pubsub-publish-time']), /^\d{4}-\d\d-\d\dT/);
      same(headers['x-goog-pubsub-subscription-name'], world.subscription(SUB));
    },
  ),
  unwrapped(
    'An unwrapped push with write_metadata sends the ordering key as a header',
    UNWRAPPING,
    async (world) => {
      const { headers } = await pushed(world, { data: DATA, orderingKey: 'k' }, metadata);
      const seen = Object.keys(headers).filter((name) => name.startsWith('x-goog'));
      same(headers['x-goog-pubsub-ordering-key'], 'k', `the headers are ${seen.join()}`);
    },
  ),
  unwrapped('A content-type attribute sets the Content-Type header', UNWRAPPING, async (world) => {
    const { headers } = await pushed(
      world,
      { data: DATA, attributes: { 'content-type': 'text/csv' } },
      metadata,
    );
    same(headers['content-type'], 'text/csv');
  }),
  unwrapped(
    'CloudEvent attributes become the headers of a binary-mode CloudEvent',
    UNWRAPPING,
    async (world) => {
      const attributes = { 'ce-id': '1', 'ce-type': 't', 'ce-source': 's', 'ce-specversion': '1.0' };
      const { headers } = await pushed(world, { data: Buffer.from('{}'), attributes }, metadata);
      for (const [name, value] of Object.entries(attributes)) same(headers[name], value);
    },
  ),
  unwrapped('GetSubscription returns the noWrapper setting', PROTO, async (world) => {
    await pushed(world, { data: DATA }, metadata);
    const found = await world.call('GetSubscription', { subscription: world.subscription(SUB) });
    same((found['pushConfig'] as Fields)['noWrapper'], { writeMetadata: true });
  }),
  wrapped('GetSubscription returns a default x-goog-version for the push config', PROTO, async (world) => {
    await pushed(world, { data: DATA });
    const found = await world.call('GetSubscription', { subscription: world.subscription(SUB) });
    const { attributes } = found['pushConfig'] as { attributes: Record<string, string> };
    assert.match(
      attributes['x-goog-version'] ?? '',
      /^v1/,
      `its attributes are ${JSON.stringify(attributes)}`,
    );
  }),

  token('A push carries a signed token for the service account and audience', PUSH_TOKENS, async (world) => {
    const oidcToken = { serviceAccountEmail: ACCOUNT, audience: 'https://me.example' };
    const {
      aud,
      email,
      email_verified: verified,
      iss,
    } = claims(world, await pushed(world, { data: DATA }, { push: { oidcToken } }));
    same([aud, email, verified], ['https://me.example', ACCOUNT, true]);
    assert.match(String(iss), /^(https:\/\/)?accounts\.google\.com$/);
  }),
  token(
    "A push's OIDC token is valid when it is sent and lasts at most an hour",
    PUSH_TOKENS,
    async (world) => {
      const oidcToken = { serviceAccountEmail: ACCOUNT };
      const { iat, exp } = claims(world, await pushed(world, { data: DATA }, { push: { oidcToken } }));
      const now = world.now() / 1_000;
      assert.ok(Number(iat) <= now + 1 && Number(exp) > now && Number(exp) - Number(iat) <= 3_600);
    },
  ),
  token("The token's audience is the push endpoint by default", PROTO, async (world) => {
    const oidcToken = { serviceAccountEmail: ACCOUNT };
    const got = await pushed(world, { data: DATA }, { push: { oidcToken } });
    same(claims(world, got)['aud'], got.endpoint.url);
  }),
  token('Without oidc_token there is no Authorization header', PUSH_TOKENS, async (world) => {
    same((await pushed(world, { data: DATA })).headers.authorization, undefined);
  }),
];
