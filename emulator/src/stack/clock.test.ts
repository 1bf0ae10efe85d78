import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { type Toolkit, startToolkit } from './toolkit/toolkit.ts';

const [SECOND_MS, MINUTE_MS, DAY_MS] = [1_000, 60_000, 86_400_000];

let stack: Toolkit;
let base: string;
const lines: string[] = [];

before(async () => {
  stack = await startToolkit({ log: (line) => lines.push(line) });
  base = `${stack.addresses.control}/v1/projects/${stack.addresses.project}`;
  stack.clock.freeze();
});
after(() => stack?.close());

type Received = Readonly<{
  ackId: string;
  message: { data?: string; attributes?: Record<string, string>; publishTime: string };
}>;

async function post<Answer>(url: string, body: object): Promise<Answer> {
  const response = await fetch(url, { method: 'POST', body: JSON.stringify(body) });
  assert.equal(response.status, 200, await response.clone().text());
  return (await response.json()) as Answer;
}

const publish = (topic: string, attributes: Record<string, string>): Promise<object> =>
  post(`${base}/topics/${topic}:publish`, { messages: [{ data: 'AA==', attributes }] });

async function pull(subscription: string, ack = true): Promise<readonly Received[]> {
  const url = `${base}/subscriptions/${subscription}`;
  const { receivedMessages = [] } = await post<{ receivedMessages?: Received[] }>(`${url}:pull`, {
    maxMessages: 100,
    returnImmediately: true,
  });
  if (ack && receivedMessages.length > 0) {
    await post(`${url}:acknowledge`, { ackIds: receivedMessages.map(({ ackId }) => ackId) });
  }
  return receivedMessages;
}

/** Matches the log line of a failed push or task dispatch. */
const FAILED = /^\[(?:pubsub|tasks)\] .*(?: failed: | at attempt \d+)/m;

/**
 * Pulls the subscription, and advances the clock until a message arrives. On a busy machine a delivery can time out,
 * and its retry only runs when the clock advances. If the first pull is empty, the log must show such a failed
 * delivery.
 */
async function pullSoon(subscription: string): Promise<readonly Received[]> {
  let found = await pull(subscription);
  if (found.length === 0) assert.match(lines.join('\n'), FAILED, 'nothing says why it is late');
  for (let look = 0; look < 20 && found.length === 0; look += 1) {
    await stack.clock.advance(10 * SECOND_MS);
    found = await pull(subscription);
  }
  return found;
}

for (const [route, days] of [
  ['delay', 45],
  ['pipeline', 91],
] as const) {
  test(`a message delayed by ${days} days on the ${route} route arrives when it is due, not before`, async () => {
    await publish(`${route}-in`, { delay: String(days * 86_400) });
    await stack.clock.advance(days * DAY_MS - SECOND_MS);
    assert.deepEqual(await pull(`${route}-out-sub`), []);
    await stack.clock.advance(SECOND_MS);
    const [arrived, ...more] = await pullSoon(`${route}-out-sub`);
    assert.deepEqual(more, []);
    const attributes = arrived?.message.attributes ?? {};
    const due = Date.parse(attributes['originPublishTime'] ?? '') + days * DAY_MS;
    assert.ok(Date.parse(arrived?.message.publishTime ?? '') >= due);
    assert.equal(Date.parse(attributes['deliveredAfter'] ?? ''), due);
  });
}

test('an unacknowledged message is redelivered after its ack deadline', async () => {
  await publish('dedup-in', { case: 'deadline' });
  await stack.clock.advance(0);
  const [first] = await pull('dedup-out-sub', false);
  await stack.clock.advance(29 * SECOND_MS);
  assert.deepEqual(await pull('dedup-out-sub'), []);
  await stack.clock.advance(2 * SECOND_MS);
  const [second] = await pull('dedup-out-sub');
  assert.equal(second?.message.attributes?.['dedupId'], first?.message.attributes?.['dedupId']);
});

test('the dedup function forwards a repeated message only once if the clock is advanced while it works', async () => {
  await publish('dedup-in', { case: 'lease', dedupId: 'lease' });
  await stack.clock.advance(10 * MINUTE_MS);
  await publish('dedup-in', { case: 'lease', dedupId: 'lease' });
  await stack.clock.advance(10 * MINUTE_MS);
  assert.equal((await pullSoon('dedup-out-sub')).length, 1);
});

test('a message delayed by 45 days arrives after advance() on a clock that is not frozen', async () => {
  stack.clock.resume();
  await publish('delay-in', { delay: String(45 * 86_400) });
  await stack.clock.advance(45 * DAY_MS + SECOND_MS);
  stack.clock.freeze();
  assert.equal((await pullSoon('delay-out-sub')).length, 1);
});

test("the toolkit's own subscriptions never expire, even if a loaded state gives them a ttl", async () => {
  const saved = stack.save() as unknown as { pubsub: { subscriptions: object[] } };
  const { subscriptions } = saved.pubsub;
  assert.equal(subscriptions.length, 11);
  for (const each of subscriptions) assert.deepEqual(Reflect.get(each, 'expirationPolicy'), {});
  const expiring = subscriptions.map((each) => ({ ...each, expirationPolicy: { ttl: '2678400s' } }));
  await stack.load({ ...saved, pubsub: { ...saved.pubsub, subscriptions: expiring } });
  await stack.clock.advance(365 * DAY_MS);
  assert.deepEqual((stack.save() as unknown as typeof saved).pubsub.subscriptions, subscriptions);
});

test('the clock can be read, advanced, frozen and resumed over HTTP', async () => {
  const url = `${stack.addresses.control}/clock`;
  type Time = { nowMs: number; now: string; frozen: boolean };
  const read = async (): Promise<Time> => (await (await fetch(url)).json()) as Time;
  const before = await read();
  assert.deepEqual([before.frozen, Date.parse(before.now)], [true, Math.floor(before.nowMs)]);
  const moved = await post<Time>(`${url}/advance`, { by: '10m' });
  assert.equal(moved.nowMs, before.nowMs + 10 * MINUTE_MS);
  assert.equal((await post<Time>(`${url}/resume`, {})).frozen, false);
  assert.equal((await post<Time>(`${url}/freeze`, {})).frozen, true);
  await post(`${url}/run-until-idle`, { limit: '1s' });
});

test('/clock/advance rejects an invalid duration with 400 and names the field', async () => {
  for (const by of ['10', 10, '-1s', '1.5s', '100000d', undefined]) {
    const response = await fetch(`${stack.addresses.control}/clock/advance`, {
      method: 'POST',
      body: JSON.stringify({ by }),
    });
    assert.equal(response.status, 400);
    assert.match(await response.text(), /by is .*Expected: a duration such as/);
  }
});

test('the clock API rejects unknown fields, non-object bodies and a move past the year 9999', async () => {
  const ask = async (path: string, body: string) => {
    const response = await fetch(`${stack.addresses.control}/clock/${path}`, { method: 'POST', body });
    return `${response.status} ${((await response.json()) as { error: string }).error}`;
  };
  assert.equal(await ask('advance', '{"by":"1s","til":5}'), '400 til is an unknown field. Expected: by.');
  assert.equal(await ask('run-until-idle', '[]'), '400 The body is []. Expected: an object with limit.');
  assert.equal(await ask('run-until-idle', '"1h"'), '400 The body is "1h". Expected: an object with limit.');
  await assert.rejects(stack.clock.advance(3e14), /cannot move past the start of the year 9999/);
});
