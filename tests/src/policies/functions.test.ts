/**
 * Tests the message policies of the ready-made functions with Google's client. The tests share one local stack and its
 * clock.
 */
import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, type TestContext, test } from 'node:test';
import { type Message, PubSub } from '@google-cloud/pubsub';
import fc from 'fast-check';
import { until } from 'pubsub-guarantees-emulator';
import { loadConfig } from '../../../deploy/src/config/index.ts';
import { type DevStack, startDevStack } from '../../../emulator/src/commands/dev/stack.ts';

const CONFIG = `
functions:
  newest:
    kind: dedup
    from: changes
    to: states
    latest: { key: "body:/id", version: "body:/version" }
  waiting: { kind: delay, from: entries, to: due, select: { delay: body:/wait } }
  ledger:
    kind: pipeline
    from: due
    to: booked
    select:
      dedupId: body:/id
      sequence: body:/number
      sequenceKey: [body:/bank, body:/account]
  orders: { kind: dedup, from: placed, to: unique, select: { dedupId: body:/order/id } }
  search: { kind: delay, from: edits, to: settled, debounce: { key: body:/id, wait: 1m, maxWait: 3m } }
  codes: { kind: delay, from: requested, to: sent, select: { delay: body:/wait }, expire: { after: 1m } }
`;
const MINUTE_MS = 60_000;

let folder: string;
let stack: DevStack;
let pubsub: PubSub;

before(async () => {
  folder = await mkdtemp(join(tmpdir(), 'policies-'));
  const file = join(folder, 'pubsub-guarantees.yaml');
  await writeFile(file, CONFIG);
  stack = await startDevStack(loadConfig(file));
  Object.assign(process.env, stack.environment);
  pubsub = new PubSub({ projectId: stack.topology.project });
});

after(async () => {
  await pubsub.close();
  await stack.close();
  for (const name of Object.keys(stack.environment)) delete process.env[name];
  await rm(folder, { recursive: true });
});

/** Publishes a message without attributes. A string body is sent unchanged. */
const publish = (topic: string, body: object | string): Promise<string> =>
  pubsub
    .topic(topic)
    .publishMessage({ data: Buffer.from(typeof body === 'string' ? body : JSON.stringify(body)) });

/** Collects the messages of a topic through an ordered subscription. */
async function watch(t: TestContext, topic: string): Promise<Message[]> {
  const options = { enableMessageOrdering: true };
  const [subscription] = await pubsub.topic(topic).createSubscription(`${topic}-test`, options);
  const messages: Message[] = [];
  subscription.on('message', (message: Message) => {
    messages.push(message);
    message.ack();
  });
  t.after(() => subscription.close());
  return messages;
}

const bodies = (messages: readonly Message[]): string[] => messages.map(({ data }) => data.toString());

const arrived = (messages: readonly Message[], count: number): Promise<boolean> =>
  until(
    () => messages.length >= count,
    () => `${count} messages, not only ${bodies(messages).join(' ')}`,
  );

async function post(path: string, body: object = {}): Promise<{ id: string }> {
  const headers = { 'content-type': 'application/json' };
  const request = { method: 'POST', headers, body: JSON.stringify(body) };
  const response = await fetch(`${stack.addresses.control}/${path}`, request);
  const text = await response.text();
  assert.ok(response.ok, text);
  return JSON.parse(text);
}

/** Counts the unacknowledged messages of all subscriptions. */
const backlog = (): number => (stack.state().pubsub as { backlog: number }).backlog;

test('selectors read the dedup ID, delay and sequence from the body of a message without attributes', async (t) => {
  const booked = await watch(t, 'booked');
  // The test data would expose two bugs. The first three IDs become equal if they are parsed as doubles. The two
  // sequence keys become equal if their parts are joined with "/".
  const entry = (id: string, key: string, number: number, wait: string): string =>
    `{ "id": ${id}, ${key}, "number": ${number}, "wait": "${wait}" }`;
  const [one, other] = ['"bank": "a/b", "account": "c"', '"bank": "a", "account": "b/c"'];
  const first = entry('9223372036854775805', one, 1, '1h');
  const second = entry('9223372036854775806', one, 2, '5m');
  const third = entry('9223372036854775807', one, 3, '0s');
  const unrelated = entry('7', other, 1, '0s');
  for (const body of [third, second, first, second, third, unrelated, unrelated])
    await publish('entries', body);

  await arrived(booked, 1);
  await stack.clock.advance(55 * MINUTE_MS);
  assert.deepEqual(bodies(booked), [unrelated]);
  await stack.clock.advance(10 * MINUTE_MS);
  await arrived(booked, 4);
  await stack.clock.advance(120 * MINUTE_MS);
  assert.deepEqual(bodies(booked), [unrelated, first, second, third]);
  assert.deepEqual(
    booked.map(({ attributes }) => attributes['dedupId']),
    ['7', '9223372036854775805', '9223372036854775806', '9223372036854775807'],
  );
});

test('a body that a selector cannot read is dead-lettered, and a repeated ID is dropped', async (t) => {
  const [unique, letters] = [await watch(t, 'unique'), await watch(t, 'orders-dead-letters')];
  const problems = new Map([
    ['not JSON', /is not JSON/],
    [`{"order":{"id":1},"x":${'['.repeat(5_000)}${']'.repeat(5_000)}}`, /deep|nest/],
    ['{"order":{}}', /is missing/],
  ]);
  const orders = ['{"order":{"id":9007199254740992}}', '{"order":{"id":9007199254740993}}'];
  for (const body of [...problems.keys(), ...orders, ...orders]) await publish('placed', body);

  await Promise.all([arrived(letters, 3), arrived(unique, 2)]);
  await stack.clock.advance(MINUTE_MS);
  assert.deepEqual(bodies(unique).toSorted(), orders);
  assert.deepEqual(bodies(letters).toSorted(), [...problems.keys()].toSorted());
  for (const { data, attributes } of letters) {
    assert.equal(attributes['deadLetterReason'], 'SELECTOR_FAILED');
    assert.match(JSON.stringify(attributes), /select\.dedupId \(body:\/order\/id\)/);
    assert.match(JSON.stringify(attributes), problems.get(data.toString()) ?? assert.fail());
  }
});

test("debounce delivers only a key's last edit, and no later than maxWait if edits continue", async (t) => {
  const settled = await watch(t, 'settled');
  for (const edit of [1, 2, 3]) await publish('edits', { id: 'quiet', edit });
  // Publishes edits at 0, 40, 80, 120 and 160 s. Without `maxWait`, the last edit would be due at 220 s.
  for (const edit of [1, 2, 3, 4, 5]) {
    await publish('edits', { id: 'busy', edit });
    await stack.clock.advance(40_000);
  }
  await arrived(settled, 2);
  const expected = ['{"id":"quiet","edit":3}', '{"id":"busy","edit":5}'];
  assert.deepEqual(bodies(settled), expected);
  const [quiet, busy] = settled.map(({ publishTime }) => publishTime.getTime());
  assert.ok(Number(busy) - Number(quiet) < 140_000, 'maxWait ends the burst two minutes after the quiet key');
  await stack.clock.advance(10 * MINUTE_MS);
  assert.deepEqual(bodies(settled), expected);
});

test('a delayed message expires relative to its due time, and a Desk relaunch does not delay it again', async (t) => {
  const [sent, letters] = [await watch(t, 'sent'), await watch(t, 'codes-dead-letters')];
  await publish('requested', { wait: '5m' });
  await stack.clock.advance(6 * MINUTE_MS);
  await arrived(sent, 1);

  await post('deployment/republisher:disable');
  await publish('requested', { wait: '2m' });
  await stack.clock.advance(4 * MINUTE_MS);
  await post('deployment/republisher:enable');
  await stack.clock.advance(MINUTE_MS);
  await arrived(letters, 1);
  assert.deepEqual(bodies(letters), ['{"wait":"2m"}']);
  assert.equal(letters[0]?.attributes['deadLetterReason'], 'EXPIRED');
  assert.deepEqual(bodies(sent), ['{"wait":"5m"}']);

  await relaunch('codes', 'EXPIRED');
  await arrived(sent, 2);
  assert.deepEqual(bodies(sent), ['{"wait":"5m"}', '{"wait":"2m"}']);

  await publish('requested', { wait: 'soon' });
  await relaunch('codes', 'SELECTOR_FAILED');
  await arrived(letters, 3);
  assert.equal(
    letters[2]?.attributes['deadLetterReason'],
    'SELECTOR_FAILED',
    'a relaunch must not skip the selector',
  );
  assert.equal(sent.length, 2);
});

async function relaunch(consumer: string, reason: string): Promise<void> {
  const list = `${stack.addresses.control}/desk/api/v1/dead-letters/list?consumer=${consumer}`;
  await until(
    async () => (await (await fetch(list)).text()).includes(reason),
    `Desk has stored ${reason}`,
    50,
  );
  const { id } = await post('desk/api/v1/dead-letters/relaunch', { consumer, force: true });
  await post('desk/api/v1/plans/apply', { id, reason: 'test' });
}

test('1,000 shuffled updates to 20 documents end with the newest versions, despite SIGKILL', async (t) => {
  const [states, letters] = [await watch(t, 'states'), await watch(t, 'newest-dead-letters')];
  const updates = Array.from({ length: 1_000 }, (_, index) => ({
    id: `document-${index % 20}`,
    version: Math.floor(index / 20) + 1,
  }));
  const [shuffled = []] = fc.sample(fc.shuffledSubarray(updates, { minLength: 1_000 }), {
    numRuns: 1,
    seed: 36,
  });
  assert.ok(
    shuffled.slice(0, 400).some(({ version }) => version === 50),
    'a newest version arrives early',
  );
  const unrelated = backlog();
  for (const part of [shuffled.slice(0, 400), shuffled.slice(400)]) {
    const count = states.length;
    await Promise.all(part.map((update) => publish('changes', update)));
    await arrived(states, count + 1);
    await stack.functions.kill('newest');
    // Expires the dead process's leases. A delivery would otherwise wait for them in real time.
    await stack.clock.advance(35_000);
    assert.ok(backlog() > unrelated, 'the function was killed with work left');
    await stack.functions.start('newest');
    await until(async () => {
      await stack.clock.advance(MINUTE_MS);
      return backlog() === unrelated;
    }, 'every update is acknowledged');
  }

  const forwarded = Map.groupBy(states, ({ orderingKey }) => orderingKey);
  assert.deepEqual(new Set(forwarded.keys()), new Set(updates.map(({ id }) => id)));
  for (const [id, messages] of forwarded) {
    const versions = bodies(messages).map((body) => JSON.parse(body).version as number);
    assert.deepEqual(
      versions,
      versions.toSorted((a, b) => a - b),
      `${id} went back to an older version`,
    );
    assert.equal(versions.at(-1), 50, id);
  }
  assert.deepEqual(bodies(letters), []);
});
