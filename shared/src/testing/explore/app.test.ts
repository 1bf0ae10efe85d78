/** Tests `explore` with an app that has no server to connect to. tests/src/app/project.test.ts has a running one. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { stripTypeScriptTypes } from 'node:module';
import { after, test } from 'node:test';
import * as z from 'zod';
import { type AppHandler, guarantees, PermanentError } from '../../app/index.ts';
import { effect, explore } from '../index.ts';

type Card = { charge(order: { cents: number; key?: string | undefined }): Promise<void> };
const Order = z.object({ cents: z.number() });
type Order = z.infer<typeof Order>;

const base = { topic: 'orders', deadLetterTopic: 'dead' };
const later = (returnTopic: string) => ({ later: true, returnTopic, returnSubscription: returnTopic });
const app = guarantees({
  projectId: 'shop',
  schemas: { orders: Order, receipts: Order },
  subscribers: {
    billing: { ...base, topic: 'untyped', ...later('billing-return'), once: true, inOrder: true },
    plain: base,
    audit: { ...base, later: false },
    once: { ...base, once: true },
    inOrder: { ...base, inOrder: true },
    later: { ...base, ...later('later-return') },
    inbox: { ...base, inbox: true },
    fresh: { ...base, expire: { after: '1h' } },
  },
});
after(() => app.close());

const print = (): void => {};
const order = { data: { cents: 1990 }, dedupId: 'order-1' };
const card = effect<Card>({ idempotentBy: ({ key }) => key });

/** Runs the README's first program with this `console`, and returns what it passes to `app.subscribe`. */
function readmeSubscription(console: object): readonly [name: string, handler: AppHandler<unknown>] {
  const readme = readFileSync(new URL('../../../../README.md', import.meta.url), 'utf8');
  const program = /```ts\n(.*?)```/s.exec(readme)?.[1]?.replaceAll(/^import .*$/gm, '') ?? '';
  const calls: [string, AppHandler<unknown>][] = [];
  const recorder = { subscribe: (...call: (typeof calls)[number]) => calls.push(call), publish() {} };
  const body = stripTypeScriptTypes(`void (async () => {${program}})();`);
  // oxlint-disable-next-line no-implied-eval -- the README's text is what this test runs
  Reflect.apply(new Function('guarantees', 'console', body), undefined, [() => recorder, console]);
  assert.ok(calls[0], 'the README subscribes');
  return calls[0];
}

test("the README's handler runs unchanged, and prints the message in every run", async () => {
  const { runs, steps } = await explore({
    app,
    subscriber: readmeSubscription({})[0],
    effects: { console: effect<{ log(text: string): Promise<void> }>() },
    handler: ({ console }) => readmeSubscription(console)[1],
    messages: [{ data: { id: 17 }, dedupId: 'order-17', delay: '5m' }],
    invariants: {
      printed: ({ effects }) => assert.deepEqual(effects.console.applied[0]?.args, ['{"id":17}']),
    },
    print,
  });
  assert.ok(runs > 30);
  for (const step of ['tasks/create#1', 'once/claim#1', 'console.log#1'])
    assert.ok(
      steps.some((name) => name.startsWith(step)),
      `${step} in ${steps.join()}`,
    );
});

const exploreCharge = (keyOf: (attributes: Readonly<Record<string, string>>) => string | undefined) =>
  explore({
    app,
    subscriber: 'once',
    effects: { card },
    handler:
      (effects): AppHandler<Order> =>
      async ({ body, attributes }) => {
        await effects.card.charge({ cents: body.cents, key: keyOf(attributes) });
        await app.publish('receipts', body, { dedupId: 'receipt-1' });
      },
    messages: [order],
    invariants: {
      'charged once': ({ effects }) => effects.card.applied.length === 1,
      receipt: ({ published }) => published[0]?.topic === 'receipts',
    },
    print,
  });

test('a handler that charges with a key and publishes survives every fault', async () => {
  const { steps } = await exploreCharge((attributes) => attributes['dedupId']);
  assert.ok(steps.some((name) => name.startsWith('publish#1')));
});

test('the same handler without the key is found to charge twice', async () => {
  await assert.rejects(
    exploreCharge(() => undefined),
    { code: 'INVARIANT_BROKEN', message: /"charged once"/ },
  );
});

test('a publish without an await is found', async () => {
  const handler = () => () => void app.publish('receipts', { cents: 1 });
  await assert.rejects(explore({ app, subscriber: 'once', handler, messages: [order], print }), {
    code: 'INVARIANT_BROKEN',
  });
});

test('a subscriber runs with only the guarantees that it declares', async () => {
  const storesUsedBy = async (subscriber: string) => {
    const messages = [
      { data: { cents: 1 }, sequenceKey: 'a', sequence: 1 },
      { data: { cents: 2 }, delay: '1h' },
    ] as const;
    const { steps } = await explore({ app, subscriber, handler: () => () => {}, messages, print });
    return [...new Set(steps.flatMap((step) => /^(\w+)\//.exec(step)?.[1] ?? []))];
  };
  assert.deepEqual(await storesUsedBy('plain'), []);
  assert.deepEqual(await storesUsedBy('once'), ['once']);
  assert.deepEqual(await storesUsedBy('inOrder'), ['order']);
  assert.deepEqual(await storesUsedBy('later'), ['tasks']);
});

test('an invalid body and a PermanentError are dead letters', async () => {
  const { notes } = await explore({
    app,
    subscriber: 'plain',
    handler: () => () => Promise.reject(new PermanentError('NO_CARD', 'No card.')),
    messages: [{ data: { cents: 'many' } }, order],
    invariants: {
      reasons: ({ outcomes }) =>
        assert.deepEqual(outcomes, ['dead letter INVALID_DATA', 'dead letter NO_CARD']),
    },
    print,
  });
  assert.deepEqual(notes, ['messages given up even without a fault: 2']);
});

test('a transaction is rejected, even if the handler catches the error', async () => {
  const handler = () => async () => {
    try {
      await app.transaction(() => assert.fail('the transaction began'));
    } catch {}
  };
  await assert.rejects(explore({ app, subscriber: 'once', handler, messages: [order], print }), {
    code: 'INVALID_OPTION',
    message: /calling app\.transaction, which explore cannot simulate.*startProject/,
  });
});

for (const [title, options, message] of [
  ['an inbox', { subscriber: 'inbox' }, /"inbox", whose inbox setting explore cannot simulate/],
  ['a policy', { subscriber: 'fresh' }, /"fresh", whose expire setting/],
  ['an unknown subscriber', { subscriber: 'biling' }, /Did you mean "billing"/],
  ['an object that is not an app', { app: { subscribe() {} } }, /the result of guarantees\(\)/],
  ['a stage', { stage: 'once' }, /stage/],
  ['a schedule without later', { messages: [{ data: 1, delay: '1h', scheduleKey: 'a' }] }, /"later: true"/],
  ['a handler in place of its factory', { handler: () => undefined as never }, /return value of handler/],
] as const) {
  test(`${title} is rejected`, async () => {
    const valid = { app, subscriber: 'once', handler: () => () => {}, messages: [order], print };
    await assert.rejects(explore({ ...valid, ...options }), { code: 'INVALID_OPTION', message });
  });
}

for (const [subscriber, sequence] of Object.entries({
  once: {},
  inOrder: { sequenceKey: 'a', sequence: 1 },
})) {
  test(`a handler with ${subscriber} gets its attempt and its own attributes under explore`, async () => {
    await explore({
      app,
      subscriber,
      effects: { card },
      handler:
        (effects) =>
        async ({ ownAttributes }, { attempt, isLastTry }) => {
          if (attempt < 2 || isLastTry !== false) throw new Error('The first attempt fails.');
          await effects.card.charge({ cents: 1, key: JSON.stringify(ownAttributes) });
        },
      messages: [{ ...order, ...sequence, attributes: { tenant: 'acme' } }],
      invariants: {
        charged: ({ effects }) => assert.equal(effects.card.applied[0]?.args[0].key, '{"tenant":"acme"}'),
      },
      print,
    });
  });
}

test('a handler that gives up in the last try of its stream ends within a run', async () => {
  const handler =
    () =>
    (_message, { isLastTry }) => {
      if (!isLastTry) throw new Error('The order is not paid.');
    };
  const messages = [{ ...order, sequenceKey: 'a', sequence: 1 }];
  assert.deepEqual(
    (await explore({ app, subscriber: 'inOrder', handler, messages, runs: 5, print })).notes,
    [],
  );
});

test('a delayed message runs with `later: false`, and is given up if `later` is unset', async () => {
  const options = { app, handler: () => () => {}, messages: [{ ...order, delay: '1h' }], print };
  assert.deepEqual((await explore({ ...options, subscriber: 'audit' })).notes, []);
  const { notes } = await explore({ ...options, subscriber: 'plain' });
  assert.deepEqual(notes, ['messages given up even without a fault: 1']);
});
