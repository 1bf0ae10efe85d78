import assert from 'node:assert/strict';
import { test } from 'node:test';
import { storeUnavailable } from '../../core/errors.ts';
import type { Attributes } from '../../core/message.ts';
import { deskWorld, EDITOR, topicOf } from '../../fixtures/desk-world.ts';
import { parseDescription } from '../core/description.ts';
import { perform } from '../perform.ts';

const ALL = { from: '2000-01-01 00:00:00 UTC' };
const RISK = /can overwrite newer data, because later messages of its ordering key/;
const LATEST = { key: 'attribute:account', version: 'attribute:version', onMissing: 'continue' };
const environment = {
  CONSUMER: 'shop',
  SOURCE_SUBSCRIPTION: 'shop',
  TARGET_TOPIC: 'out',
  DEAD_LETTER_TOPIC: 'dead',
};

const functionWith = (kind: string, orderingKeys: boolean) => ({
  functions: [
    { kind, sourceTopic: 'shop', returnTopic: 'shop-return', environment, subscription: { orderingKeys } },
  ],
});
function subscriberWith(options: object) {
  const shop = {
    topic: 'shop',
    subscription: 'shop',
    returnTopic: 'shop-return',
    deadLetterTopic: 'dead',
    ...options,
  };
  return { functions: [], app: { firestore: { database: 'db', prefix: 'p' }, subscribers: { shop } } };
}

/** Stores one dead letter of the consumer `shop`. */
async function start(consumer: object, attributes: Attributes = {}, orderingKey = 'account-7') {
  const world = deskWorld();
  Object.assign(world.desk, {
    description: parseDescription(JSON.stringify({ version: 1, project: 'p', ...consumer })),
  });
  await world.desk.publisher.publish({
    topic: topicOf('dead'),
    data: Buffer.from('old'),
    attributes: { deadLetterReason: 'BROKEN', deadLetterConsumer: 'shop', dedupId: 'd', ...attributes },
    ...(orderingKey && { orderingKey }),
  });
  await world.clock.advance(50);
  const [{ id }] = await world.list();
  return { ...world, id };
}

for (const [name, consumer] of [
  ['a dedup function', functionWith('dedup', true)],
  ['a subscriber', subscriberWith({ orderingKeys: true })],
  ['a subscriber with once', subscriberWith({ orderingKeys: true, once: true })],
  ['a subscriber whose latest finds no version', subscriberWith({ orderingKeys: true, latest: LATEST })],
] as const) {
  test(`a plan retries an ordering key's dead letter only with force, and names the risk (${name})`, async () => {
    const { ask, apply, effects } = await start(consumer);
    const draft = await ask('dead-letters relaunch', ALL);
    assert.partialDeepStrictEqual(draft.items, [{ class: 'beyond-records', status: 'excluded' }]);
    assert.match(draft.items[0]?.note ?? '', RISK);
    const forced = await ask('dead-letters relaunch', { ...ALL, force: true });
    assert.match(forced.remarks.join(), RISK);
    await apply(forced);
    assert.deepEqual(effects, ['old']);
  });
}

for (const [action, input] of [
  ['dead-letters resolve', {}],
  ['dead-letters fix', { attributes: ['note=edited'] }],
  ['dead-letters fix', { data: Buffer.from('edited').toString('base64') }],
] as const) {
  test(`${action} ${Object.keys(input).join()} sends an ordering key's dead letter only with force`, async () => {
    const { ask, id, returned } = await start(functionWith('dedup', true));
    await assert.rejects(ask(action, { id, ...input }), RISK);
    assert.equal(returned().length, 0);
    await ask(action, { id, ...input, force: true });
    assert.equal(returned().length, 1);
  });
}

for (const [name, attributes] of [
  ['is valid', {}],
  ['has a delay', { delay: '1h' }],
  ['would fail again', { deadLetterReason: 'LIMIT_EXCEEDED' }],
] as const) {
  test(`the page of an ordering key's dead letter that ${name} names the risk, and has no plain retry`, async () => {
    const { desk, clock, id } = await start(subscriberWith({ orderingKeys: true, later: false }), attributes);
    const { view } = await clock.until(perform(desk, EDITOR, 'dead-letters show', { id }));
    const page = JSON.stringify(view);
    assert.match(page, RISK);
    assert.match(page, /"Retry anyway"/);
    assert.doesNotMatch(page, /"Retry"|Will be delivered/);
  });
}

test("an ordering key's dead letter needs force even if its consumer's store does not respond", async () => {
  const { ask, desk } = await start(functionWith('dedup', true));
  Object.assign(desk, { storesOf: () => ({ claim: () => Promise.reject(storeUnavailable('It is down.')) }) });
  assert.partialDeepStrictEqual((await ask('dead-letters relaunch', ALL)).items, [{ status: 'excluded' }]);
});

for (const [name, consumer, attributes, orderingKey] of [
  ['its consumer has no ordering keys', functionWith('dedup', false), {}, 'account-7'],
  ['it has no ordering key', functionWith('dedup', true), {}, ''],
  [
    'latest compares it',
    subscriberWith({ orderingKeys: true, once: true, latest: LATEST }),
    { account: '7', version: '1' },
    'account-7',
  ],
  ['its stream orders it', functionWith('fifo', false), { sequence: '1' }, 'account-7'],
] as const) {
  test(`a dead letter needs no force if ${name}`, async () => {
    const { ask } = await start(consumer, attributes, orderingKey);
    const draft = await ask('dead-letters relaunch', ALL);
    assert.partialDeepStrictEqual(draft.items, [{ class: 'runs' }]);
    assert.doesNotMatch(draft.remarks.join(), RISK);
  });
}
