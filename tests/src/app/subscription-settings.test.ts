/** Tests `subscription`, `filter` and `orderingKeys` from the config file, with Google's client and the local stack. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test, type TestContext } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { PermanentError } from 'pubsub-guarantees/app';
import { freePort, until } from 'pubsub-guarantees-emulator';
import { type DevStack, startDevStack } from '../../../emulator/src/commands/dev/stack.ts';
import { loadConfig } from '../../../deploy/src/config/index.ts';
import { startPushStack } from './push-stack.ts';
import { open } from './suite.ts';

const OPTIONS = {
  plain: '',
  once: 'once: true',
  inbox: 'inbox: true',
  latest: 'latest: { key: body:/key, version: body:/number }',
  expire: 'expire: { after: 1d }',
  batch: 'once: { retention: 9d }',
};
const PUSHED = [...Object.keys(OPTIONS), 'adopter'].map((name) => `push-${name}`);
const EU = 'attributes.region = "eu"';
const orderedSubscribers = (mode: string, optionsByName: object): string =>
  Object.entries(optionsByName)
    .map(([name, options]) => `  ${mode}-${name}: { topic: ${mode}-${name}, orderingKeys: true, ${options} }`)
    .join('\n');
const CONFIG = `desk: false
topics:
  pull-shared: { project: shop-core }
  push-shared: { project: shop-core }
functions:
  unique: { kind: dedup, from: raw, to: clean, filter: '${EU}' }
subscribers:
${orderedSubscribers('pull', { ...OPTIONS, poison: '', slow: '' })}
${orderedSubscribers('push', OPTIONS)}
  reader: { topic: clean }
  numbered: { topic: numbered, orderingKeys: true }
  unordered: { topic: numbered }
  europe:
    topic: orders
    filter: '${EU} AND NOT attributes:dedupId'
    retry: { after: [1s] }
    throttle: { key: { firstOf: [orderingKey, 'value:all'] }, limit: 100, per: 1s }
  edited: { topic: edited }
  pull-adopter: { topic: pull-shared, subscription: Old+pull_1, once: true }
  push-adopter: { topic: push-shared, subscription: Old+push_1, once: true }
services:
  worker: { command: node worker.ts, subscribers: [${PUSHED.join(', ')}] }
`;
const stack = await startPushStack(CONFIG, await freePort());
after(() => stack.close());

const fullName = (id: string): string => `projects/demo-project/subscriptions/${id}`;
const waiting = (id: string, { looks }: DevStack = stack.current()) =>
  looks.pubsub?.waiting(fullName(id), Infinity) ?? [];
const bodiesOf = (id: string, from?: DevStack): unknown[] =>
  waiting(id, from).map(({ message }) => JSON.parse(Buffer.from(message.data).toString()));

function openAs(t: TestContext, mode: string) {
  stack.become(mode === 'push' ? 'service' : 'publisher');
  return open(t);
}

/** Skips the subscription's backoffs until it is empty. */
const drain = (id: string): Promise<void> =>
  until(
    async () => {
      const { untilMs } = waiting(id).find(({ state }) => state === 'backing off') ?? {};
      const { clock } = stack.current();
      if (untilMs !== undefined) await clock.advance(Math.max(0, untilMs - clock.now()));
      return waiting(id).length === 0;
    },
    () =>
      `${id}: ${waiting(id)
        .map(({ state }) => state)
        .join()}`,
  );

async function desk(path: string, input?: object): Promise<string> {
  const request = input && {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(input),
  };
  const response = await fetch(`${stack.current().addresses.control}/desk/api/v1/${path}`, request);
  const text = await response.text();
  assert.ok(response.ok, text);
  return text;
}

type Body = Readonly<{ key: string; number: number }>;

for (const mode of ['pull', 'push']) {
  test(`${mode}: the backlog of a named subscription on another project's topic is handled once`, async (t) => {
    const [publisher, id] = [openAs(t, 'pull'), `Old+${mode}_1`];
    for (const dedupId of ['a', 'b', 'a', 'c', 'b'])
      await publisher.publish(`${mode}-shared`, dedupId, { dedupId });
    assert.equal(waiting(id).length, 5);
    const handled: string[] = [];
    const app = openAs(t, mode);
    app.subscribe(`${mode}-adopter`, (message) => void handled.push(message.json()));
    if (mode === 'push') for (const option of Object.keys(OPTIONS)) app.subscribe(`push-${option}`, () => {});
    await app.ready();
    await drain(id);
    assert.deepEqual(handled.toSorted(), ['a', 'b', 'c']);
  });

  for (const option of Object.keys(OPTIONS)) {
    test(`${mode}, ${option}: each key runs one at a time, waits for a retry and continues after a dead letter`, async (t) => {
      const name = `${mode}-${option}`;
      const app = openAs(t, mode);
      const events: Record<string, string[]> = { a: [], b: [] };
      const handle = async ({ key, number }: Body): Promise<void> => {
        const isFirstTry = !events[key]?.includes(`start ${number}`);
        events[key]?.push(`start ${number}`);
        await nextTurn();
        events[key]?.push(`end ${number}`);
        if (key === 'a' && number === 2 && isFirstTry) throw new Error('down');
        if (key === 'a' && number === 3) throw new PermanentError('DECLINED', 'The card was declined.');
      };
      const publishAll = () =>
        Promise.all(
          [1, 2, 3, 4].flatMap((number) =>
            ['a', 'b'].map((key) => app.publish(name, { key, number }, { orderingKey: key })),
          ),
        );
      // A backlog makes the server deliver a whole key at once.
      if (mode === 'pull') await publishAll();
      if (option === 'batch') {
        app.subscribe(
          name,
          (messages) =>
            Promise.all(
              messages.map((message) =>
                handle(message.json()).catch((error) =>
                  message.settle({ kind: error instanceof PermanentError ? 'deadLetter' : 'retry', error }),
                ),
              ),
            ),
          { batch: { maxMessages: 10, maxWait: '5ms' } },
        );
      } else app.subscribe(name, (message) => handle(message.json()));
      if (mode === 'push') {
        // A service listens only when all of its subscribers have a handler.
        for (const otherName of PUSHED) if (otherName !== name) app.subscribe(otherName, () => {});
        await publishAll();
      }
      await drain(name);
      const runs = (...numbers: number[]) =>
        numbers.flatMap((number) => [`start ${number}`, `end ${number}`]);
      assert.deepEqual(events, { a: runs(1, 2, 2, 3, 4), b: runs(1, 2, 3, 4) });
      assert.deepEqual(bodiesOf(`${name}-dead-letters`), [{ key: 'a', number: 3 }]);
    });
  }
}

test('a message that waits behind a failing message uses no delivery attempt', async (t) => {
  const app = openAs(t, 'pull');
  const attempts: string[] = [];
  for (const body of ['first', 'second']) await app.publish('pull-poison', body, { orderingKey: 'a' });
  app.subscribe('pull-poison', (message) => {
    attempts.push(`${message.json<string>()} ${message.deliveryAttempt}`);
    if (attempts.length < 3) throw new Error('down');
  });
  await drain('pull-poison');
  assert.deepEqual(attempts, ['first 1', 'first 2', 'first 3', 'second 1']);
});

test('a second receiver continues a key where a closed receiver stopped', async (t) => {
  const [first, second] = [openAs(t, 'pull'), openAs(t, 'pull')];
  const handled: string[] = [];
  for (const number of [1, 2, 3]) await first.publish('pull-slow', number, { orderingKey: 'a' });
  const gate = Promise.withResolvers<void>();
  first.subscribe('pull-slow', async (message) => {
    handled.push(`first starts ${message.text()}`);
    await gate.promise;
    handled.push(`first ends ${message.text()}`);
  });
  await until(() => handled.length > 0, 'the first message starts');
  second.subscribe('pull-slow', (message) => void handled.push(`second runs ${message.text()}`));
  const closed = first.close();
  await until(() => waiting('pull-slow')[1]?.state !== 'in flight', 'the later messages are nacked');
  gate.resolve();
  await closed;
  await drain('pull-slow');
  assert.deepEqual(handled, ['first starts 1', 'first ends 1', 'second runs 2', 'second runs 3']);
});

test('publish and the outbox keep an ordering key, and only a subscriber without orderingKeys warns', async (t) => {
  const [app, unorderedApp] = [openAs(t, 'pull'), openAs(t, 'pull')];
  const handled: string[] = [];
  app.subscribe('numbered', (message) => void handled.push(`${message.orderingKey} ${message.text()}`));
  unorderedApp.subscribe('unordered', () => {});
  await app.publish('numbered', 0, { orderingKey: 'a' });
  await app.transaction(async (transaction) => {
    for (const number of [1, 2])
      await app.publish('numbered', number, { transaction, sequenceKey: 'a', orderingKey: 'a' });
  });
  await until(() => handled.length === 3 && unorderedApp.problems.length === 2, 'both subscribers run');
  assert.deepEqual(handled, ['a 0', 'a 1', 'a 2']);
  assert.deepEqual(app.problems, []);
  assert.match(unorderedApp.problems.join(), /"unordered". To use .* set "orderingKeys: true"/);
});

test('a function forwards only the messages that match its filter, with their ordering key', async (t) => {
  const app = openAs(t, 'pull');
  for (const region of ['us', 'eu'])
    await app.publish('raw', region, { attributes: { region }, orderingKey: 'a' });
  await drain('unique-push');
  assert.deepEqual(bodiesOf('reader'), ['eu']);
  assert.equal(waiting('reader')[0]?.message.orderingKey, 'a');
});

test("a scheduled retry, Desk's retry and a probe reach a consumer whose filter would drop them", async (t) => {
  const app = openAs(t, 'pull');
  const runs: string[] = [];
  app.subscribe('europe', (message) => {
    if (runs.push(message.json()) < 3) throw new Error('down');
  });
  for (const region of ['us', 'eu']) await app.publish('orders', region, { attributes: { region } });
  await until(
    async () => (await desk('dead-letters/list')).includes('RETRIES_EXHAUSTED'),
    () => runs.join(),
    50,
  );
  const viaSource = await desk('dead-letters/relaunch', { consumer: 'europe', topic: 'orders' });
  assert.match(viaSource, /europe gets only the messages that match its filter/);
  const { id } = JSON.parse(await desk('dead-letters/relaunch', { consumer: 'europe' }));
  await desk('plans/apply', { id, reason: 'test' });
  await until(() => runs.length === 3, 'the retry arrives');
  assert.deepEqual(runs, ['eu', 'eu', 'eu']);
  for (const consumer of ['europe', 'unique'])
    assert.match(await desk('doctor/probe', { consumer }), /"status":"ok"/);
});

const EDITED = CONFIG.replace('topic: edited', `topic: edited, orderingKeys: true, filter: '${EU}'`);

test('a changed filter and ordering recreate the subscription after a load and a reload', async (t) => {
  const app = openAs(t, 'pull');
  for (const region of ['us', 'eu']) await app.publish('edited', region, { attributes: { region } });
  const file = join(stack.folder, 'edited.yaml');
  await writeFile(file, `subscribers:\n  edited: { topic: edited, orderingKeys: true, filter: '${EU}' }`);
  const lines: string[] = [];
  const other = await startDevStack(loadConfig(file), { log: (line) => void lines.push(line) });
  t.after(() => other.close());
  await other.load(stack.current().save());
  assert.match(lines.join(), /Recreated the subscription edited, because its filter or orderingKeys changed/);
  assert.match(lines.join(), /It keeps the waiting messages that match\. A deployment would lose them/);
  await stack.reload(EDITED);
  for (const each of [other, stack.current()]) {
    const { config } =
      each.looks.pubsub?.subscriptions().find(({ config }) => config.name === fullName('edited')) ?? {};
    assert.deepEqual([config?.filter, config?.enableMessageOrdering], [EU, true]);
    assert.deepEqual(bodiesOf('edited', each), ['eu']);
  }
});

test('the doctor reports a subscription that was recreated without its filter and ordering', async () => {
  await stack.reload(EDITED);
  const settingsFindings = async (): Promise<string> =>
    (JSON.parse(await desk('doctor')).findings as { check: string; status: string }[])
      .filter(({ check, status }) => check === 'subscription.settings' && status !== 'ok')
      .map((finding) => JSON.stringify(finding))
      .join();
  assert.equal(await settingsFindings(), '');
  const url = `${stack.current().addresses.control}/v1/${fullName('edited')}`;
  await fetch(url, { method: 'DELETE' });
  const body = JSON.stringify({ topic: 'projects/demo-project/topics/edited' });
  await fetch(url, { method: 'PUT', headers: { 'content-type': 'application/json' }, body });
  assert.match(
    await settingsFindings(),
    /edited has filter none instead of attributes.region.*message ordering off instead of on.*loses its backlog/,
  );
});
