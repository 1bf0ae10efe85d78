import assert from 'node:assert/strict';
import { test } from 'node:test';
import { topicOf } from '../../fixtures/desk-world.ts';
import { erasureWorld } from '../../fixtures/erasure-world.ts';
import { decodeDelayed } from '../../tasks/task-body.ts';
import { streamRefOf } from '../core/desk.ts';
import { Erasures } from '../dead-letters/erasures.ts';
import { predictResend } from '../dead-letters/resend.ts';

const CUSTOMER = { where: 'body:/customer=17' };
const bodyOf = (customer, name = '') => JSON.stringify({ customer, name });
const at = (sequence) => ({ sequenceKey: 'depot', sequence: String(sequence) });
const countsOf = ({ classes }) => Object.fromEntries(classes.map(({ name, count }) => [name, count]));
const messageOf = ({ clock }, body, attributes, id = 'm') => ({
  id,
  data: Buffer.from(body),
  attributes,
  publishTime: new Date(clock.now()),
});

/** Lets the topic retain messages that no consumer has received, and returns the input of their replay. */
async function retain(world, contents, consumer = 'shop') {
  const { clock, desk } = world;
  const from = new Date(clock.now() - 1).toISOString();
  const messages = contents.map(([body, attributes], index) =>
    messageOf(world, body, attributes, `m${index}`),
  );
  desk.retained = async function* () {
    yield messages;
  };
  await clock.advance(1_000);
  return { consumer, from, to: new Date(clock.now()).toISOString() };
}

const SHARED_STREAM = [
  [bodyOf(170, 'first'), at(1)],
  [bodyOf(17), at(2)],
  [bodyOf(170, 'third'), at(3)],
];

for (const drafted of ['before', 'after'])
  test(`a replay that is drafted ${drafted} an erasure leaves no gap in a shared stream`, async () => {
    const world = erasureWorld();
    const input = await retain(world, SHARED_STREAM);
    const earlierDraft = drafted === 'before' ? await world.ask('replay', input) : undefined;
    await world.run('erase', CUSTOMER);
    await world.apply(earlierDraft ?? (await world.ask('replay', input)));
    await world.sweep();
    assert.deepEqual(world.effects, [bodyOf(170, 'first'), bodyOf(170, 'third')]);
    assert.deepEqual(countsOf(await world.ask('replay', input)), { duplicate: 2, erased: 1 });
  });

test('a replay erases the number at a later consumer, but not in its dry run', async () => {
  const world = erasureWorld();
  const [shop, plain] = world.desk.description.functions;
  Object.assign(plain, { targetTopic: topicOf('shop') });
  const readStream = async () =>
    (await world.desk.storesOf(shop).streams.read(streamRefOf(shop, 'depot'))).state;
  const input = await retain(world, [[bodyOf(17), at(2)]], 'plain');
  await world.run('erase', CUSTOMER);
  const draft = await world.ask('replay', input);
  assert.equal(await readStream(), undefined);
  await world.apply(draft);
  assert.equal((await readStream()).erased[0].number, 2);
});

test("a replay leaves out an erased message whose publisher's clock is fast", async () => {
  const world = erasureWorld();
  const originPublishTime = new Date(world.clock.now() + 3_600_000).toISOString();
  const input = await retain(world, [[bodyOf(17), { dedupId: 'm', originPublishTime }]]);
  await world.run('erase', CUSTOMER);
  assert.deepEqual([countsOf(await world.run('replay', input)), world.effects], [{ erased: 1 }, []]);
});

test('a copy of an erased message is a duplicate, before and after its stream passes the number', async () => {
  const world = erasureWorld();
  const predict = async (customer) =>
    (
      await predictResend(
        world.desk,
        world.desk.description.functions[0],
        messageOf(world, bodyOf(customer), at(2)),
      )
    ).class;
  await world.publish('shop', bodyOf(17), at(2));
  await world.run('erase', CUSTOMER);
  assert.deepEqual([await predict(17), await predict(170)], ['duplicate', 'runs']);
  await world.publish('shop', bodyOf(170, 'first'), at(1));
  await world.sweep();
  assert.deepEqual([await predict(17), await predict(170)], ['duplicate', 'late']);
});

test('the work for each message does not grow with the number of erasures', async () => {
  const world = erasureWorld();
  const receivers = world.desk.description.functions.slice(0, 1);
  receivers[0].settings.policies.select = { dedupId: 'body:/name' };
  const messageWith = (customer, name) => messageOf(world, bodyOf(customer, name), {});
  const [other, ...erased] = [messageWith(170, 'other'), messageWith(3, 'other'), messageWith(170, 'k3')];
  const erasures = new Erasures(world.desk);
  const countBodyReads = async (customers) => {
    for (const customer of customers)
      for (const input of [{ where: `body:/customer=${customer}` }, { key: `k${customer}` }])
        await world.run('erase', input);
    await erasures.refresh();
    let reads = 0;
    const { data } = other;
    const message = Object.defineProperty({ ...other }, 'data', { get: () => ((reads += 1), data) });
    assert.equal(await erasures.covers(message, receivers), false);
    return reads;
  };
  assert.equal(await countBodyReads([1]), await countBodyReads([2, 3, 4]));
  for (const message of erased) assert.equal(await erasures.covers(message, receivers), true);
});

for (const input of [
  { key: 'cart' },
  { where: 'attribute:scheduleKey=cart' },
  { where: ['attribute:scheduleKey=cart', 'body:/customer=17'] },
  { key: 'cart', ...CUSTOMER },
])
  test(`${JSON.stringify(input)} covers a message that has passed its schedule`, async () => {
    const world = erasureWorld();
    await world.publish('shop', bodyOf(17), { delay: '1d', scheduleKey: 'cart' });
    const { message } = decodeDelayed(world.tasks()[0].body);
    await world.run('erase', input);
    const erasures = new Erasures(world.desk);
    await erasures.refresh();
    assert.equal(await erasures.covers(message, []), true);
  });
