/** Tests the keys and IDs that an operator sees, but under which a dead letter is not indexed. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { omitAttributes } from '../../core/attributes.ts';
import { storeUnavailable } from '../../core/errors.ts';
import { shortHash } from '../../core/hash.ts';
import { silent } from '../../core/log.ts';
import { deadLetter } from '../../core/outcome.ts';
import { SCHEDULE_MARK } from '../../core/own-attributes.ts';
import { withCanceledRetries } from '../../delay/canceled-retries.ts';
import { delay } from '../../delay/delay.ts';
import { republish } from '../../delay/republish.ts';
import { deskWorld, EDITOR, topicOf } from '../../fixtures/desk-world.ts';
import { guarded } from '../../guarded.ts';
import { placeInTransaction } from '../../publish/position.ts';
import { logOutcome } from '../../receive/deliver.ts';
import { entryId } from '../../schedules/entry.ts';
import { rangeOf } from '../core/records.ts';
import { perform } from '../perform.ts';
import { deadLetterWrites } from './dead-letter.ts';

const MINUTE_MS = 60_000;

/** `shop` has the stages of a subscriber with `later`, and its handler always fails. */
function subscriberWorld() {
  const world = deskWorld();
  const { clock, desk, queue, ledger, payloads, deadLetters, subscribers } = world;
  const { publisher } = desk;
  const topic = topicOf('shop-return');
  const handle = guarded(async () => deadLetter(new Error('broken')), {
    publisher,
    deadLetterTopic: topicOf('dead'),
    returnSubscription: 'shop-return',
    later: withCanceledRetries(delay(queue, { clock, topic, ledger, payloads }), ledger, clock),
  });
  const lines = [];
  const write = (text, fields) => text === 'dead-lettered' && lines.push(fields);
  const handleAndLog = async (message, context) => {
    const outcome = await handle(message, context);
    logOutcome(message, outcome, { ...silent, warn: write, error: write });
    return outcome;
  };
  for (const id of ['shop', 'shop-return']) subscribers.set(topicOf(id), ['shop', handleAndLog]);
  const options = { clock, log: silent, allowedTopics: [topic], ledger, payloads };
  const runTask = republish({ queue, deadLetters, publisher }, options);
  queue.dispatchTo(({ body, scheduleTimeMs: etaMs }, retryCount) => runTask({ body, etaMs, retryCount }));
  return {
    ...world,
    lines,
    publish: (topic, data, attributes) => world.publish(topic, data, attributes),
    /** Publishes a message that is delayed by a minute, and waits for its dead letter. */
    fail: async (attributes) => {
      await world.publish('shop', 'x', { delay: '1m', ...attributes });
      await clock.advance(2 * MINUTE_MS);
    },
    keys: async (input) => (await world.list(input)).map(({ key }) => key),
  };
}

test('a scheduleKey finds the dead letter of each message that it has delivered', async () => {
  const { fail, ask, keys } = subscriberWorld();
  for (const dedupId of ['a', 'b']) await fail({ scheduleKey: 'trial', dedupId });
  await fail({ scheduleKey: 'other', dedupId: 'c' });
  const { verdict, deadLetters } = await ask('lookup', { q: 'trial' });
  assert.match(verdict, /^Dead-lettered by shop: /);
  assert.equal(deadLetters.length, 2);
  assert.deepEqual([await keys({ key: 'trial' }), await keys({ key: 'a' })], [['b', 'a'], ['a']]);
});

test('an erasure by scheduleKey deletes its dead letters in every state, and no others', async () => {
  const { fail, run, keys } = subscriberWorld();
  await fail({ scheduleKey: 'trial', dedupId: 'a' });
  await run('dead-letters discard', { key: 'trial' });
  assert.deepEqual(await keys({ state: 'discarded' }), ['a']);
  await fail({ scheduleKey: 'trial', dedupId: 'b' });
  await fail({ scheduleKey: 'other', dedupId: 'c' });
  await run('dead-letters erase', { key: 'trial' });
  assert.deepEqual([await keys(), await keys({ state: 'discarded' })], [['c'], []]);
});

test("a function's mark survives a subscriber's own delay, and a copied mark selects nothing", async () => {
  const { fail, keys } = subscriberWorld();
  const id = entryId({ consumer: 'shop', source: 'projects/p/subscriptions/shop', key: 'trial' });
  const mark = `${id}/${shortHash('forwarded')}`;
  await fail({ [SCHEDULE_MARK]: mark, dedupId: 'forwarded' });
  await fail({ [SCHEDULE_MARK]: mark, dedupId: 'copied from a function' });
  await fail({ [SCHEDULE_MARK]: id, dedupId: 'copied from a subscriber' });
  assert.deepEqual(await keys({ key: 'trial' }), ['forwarded']);
});

test('the pages of a key have its occurrences and its invalid requests once each, newest first', async () => {
  const { publish, clock, ask, list } = subscriberWorld();
  await publish('shop', 'x', { scheduleKey: 'trial', scheduleCron: '* * * * *' });
  for (let count = 0; count < 4; count += 1) {
    await publish('shop', 'x', { scheduleKey: 'trial', delay: 'soon' });
    await clock.advance(MINUTE_MS);
  }
  const pages = [];
  let pageToken;
  do {
    const page = await ask('dead-letters list', { key: 'trial', pageSize: 3, pageToken });
    pages.push(page.deadLetters);
    pageToken = page.nextPageToken;
  } while (pageToken !== undefined);
  assert.deepEqual(
    pages.map(({ length }) => length),
    [3, 3, 2],
  );
  assert.deepEqual(pages.flat(), await list());
});

test('a scheduleKey finds a dead letter that has neither labels nor the mark, as 0.15.0 stored it', async () => {
  const { desk, fail, keys, ask, subscribers } = subscriberWorld();
  const { records } = desk;
  const [consumer, store] = subscribers.get(topicOf('dead'));
  const withoutMark = (message) => ({
    ...message,
    attributes: omitAttributes(message.attributes, [SCHEDULE_MARK]),
  });
  subscribers.set(topicOf('dead'), [consumer, (message, context) => store(withoutMark(message), context)]);
  await fail({ scheduleKey: 'trial', dedupId: 'a' });
  const { items } = await records.list('dead-letters', { ...rangeOf('byTime', ''), limit: 1 });
  const [write] = deadLetterWrites({ ...items[0].value, labels: undefined }, 'present', 0);
  await records.commit([{ ...write, labels: [] }]);
  assert.deepEqual(await keys({ key: 'trial' }), ['a']);
  assert.equal((await ask('lookup', { q: 'trial' })).deadLetters.length, 1);
});

test('an erasure by scheduleKey keeps another schedule that copied the same first ID, and names it', async () => {
  const { fail, ask, run, list, keys } = subscriberWorld();
  for (const name of ['ann', 'bob'])
    await fail({ scheduleKey: name, dedupId: `mail-${name}`, originMessageId: '500500' });
  const [{ id }] = await list({ key: 'mail-bob' });
  assert.match((await ask('dead-letters list', { key: 'ann' })).remarks.join(' '), new RegExp(`: ${id}\\.$`));
  await run('dead-letters erase', { key: 'ann' });
  assert.deepEqual(await keys(), ['mail-bob']);
});

test('only an erasure reads the messages that 0.15.0 stored for a key without a schedule', async (t) => {
  const { desk, publish, keys, ask } = subscriberWorld();
  const { records } = desk;
  for (const dedupId of ['a', 'b']) await publish('dead', 'x', { dedupId });
  const { items } = await records.list('dead-letters', { ...rangeOf('byTime', ''), limit: 2 });
  for (const { value } of items)
    await records.commit([
      { ...deadLetterWrites({ ...value, labels: undefined }, 'present', 0)[0], labels: [] },
    ]);
  const reads = t.mock.method(records, 'bytes');
  assert.deepEqual([await keys({ key: 'a' }), reads.mock.callCount()], [['a'], 0]);
  await ask('dead-letters erase', { key: 'a' });
  assert.equal(reads.mock.callCount(), 2);
});

test('a list and an erasure by key remark on a ledger or an index that fails', async () => {
  const { desk, ledger, ask } = subscriberWorld();
  const reject = () => Promise.reject(storeUnavailable('It is down.'));
  Object.assign(ledger, { read: reject });
  Object.assign(desk.records, { withLabel: reject });
  for (const name of ['dead-letters list', 'dead-letters erase'])
    assert.match((await ask(name, { key: 'trial' })).remarks.join(' '), /not read a schedule.*not search/);
});

for (const [variant, attributes] of [
  ['with a dedupId', { dedupId: 'a' }],
  ['without a dedupId', {}],
  ['with a scheduleKey', { dedupId: 'a', scheduleKey: 'trial' }],
  [
    'from a transaction',
    { dedupId: 'a', originMessageId: placeInTransaction(12_345_678_901, Buffer.from('x')) },
  ],
] as const)
  test(`the logged messageId finds the dead letter of a delayed message ${variant}`, async () => {
    const { fail, lines, ask, returned } = subscriberWorld();
    await fail(attributes);
    const [{ messageId, currentId }] = lines;
    assert.match((await ask('lookup', { q: messageId })).verdict, /^Dead-lettered by shop: /);
    assert.equal(currentId, returned()[0].id);
  });

test('the logged messageId finds a dead letter whose retry returned with another ID', async () => {
  const { publish, run, lines, ask } = subscriberWorld();
  await publish('dead', 'x', { dedupId: 'a' });
  await run('dead-letters relaunch', { consumer: 'shop' });
  assert.equal((await ask('lookup', { q: lines[0].messageId })).deadLetters[0]?.attempts, 2);
});

test("a publisher's text in originMessageId does not reach the log", async () => {
  const { fail, lines } = subscriberWorld();
  await fail({ originMessageId: 'ann@example.com' });
  assert.match(JSON.stringify(lines), /^\[\{"messageId":"\d+"[^@]*$/);
});

test("the list's shortened key finds its dead letter in Look up and in the key filter", async () => {
  const { fail, clock, desk, ask, list } = subscriberWorld();
  await fail({});
  await fail({});
  const { view } = await clock.until(perform(desk, EDITOR, 'dead-letters list', {}));
  const [key] = /…\/\d+/.exec(JSON.stringify(view));
  const [{ id }] = await list();
  for (const letters of [(await ask('lookup', { q: key })).deadLetters, await list({ key })])
    assert.deepEqual(
      letters.map((letter) => letter.id),
      [id],
    );
});

test('a state can be given under the name that the pages show', async () => {
  const world = deskWorld();
  const { state, run, list } = world;
  state.refuse = () => 'BUG';
  await world.publish('shop', 'x', { dedupId: 'a' });
  state.refuse = () => undefined;
  await run('dead-letters relaunch', { consumer: 'shop' });
  assert.equal((await list({ state: 'resolved' }))[0]?.state, 'settled');
  await run('dead-letters restore', { consumer: 'shop', state: 'resolved' });
  assert.equal((await list()).length, 1);
});
