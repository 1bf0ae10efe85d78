import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '../../core/clock.ts';
import { PermanentError } from '../../core/errors.ts';
import type { Handler } from '../../core/handler.ts';
import { ack } from '../../core/outcome.ts';
import { type Effect, effect, type Effects } from './effect.ts';
import { explore, type ExploreOptions } from './explore.ts';
import { ExploreError } from './failure.ts';
import type { GivenMessage } from './messages.ts';
import type { SeenOf } from './options.ts';

type Card = Readonly<{ charge(order: { key: string; token?: string | undefined }): Promise<void> }>;
type Mail = Readonly<{ send(to: string): Promise<void> }>;

const card = effect<Card>({ idempotentBy: (order) => order.key });
const mail = effect<Mail>();
const messages = [{ data: { order: 1 }, dedupId: 'order-1' }];
const keyOf = (message: Parameters<Handler>[0]): string => message.attributes['dedupId'] ?? message.id;

/** A typical handler, which charges a card and sends a mail. */
const shop = {
  effects: { card, mail },
  handler: (given: { card: Card; mail: Mail }): Handler => {
    return async (message) => {
      await given.card.charge({ key: keyOf(message) });
      await given.mail.send('buyer');
      return ack();
    };
  },
};

type Options<Given extends Effects> = Omit<ExploreOptions<'once', Given>, 'stage' | 'print' | 'messages'> &
  Readonly<{ messages?: readonly GivenMessage[] }>;

/** Runs `explore` and returns its output and its error, if any. */
async function explored<Given extends Effects = Record<never, never>>(
  options: Options<Given>,
): Promise<Readonly<{ said: string; failure: ExploreError | undefined }>> {
  const said: string[] = [];
  const print = (text: string): void => void said.push(text);
  const failure = await explore({ stage: 'once', messages, print, ...options }).then(
    () => undefined,
    (error: unknown) => {
      if (error instanceof ExploreError) return error;
      throw error;
    },
  );
  return { said: said.join('\n'), failure };
}

/** Sets the environment variable `EXPLORE` while `work` runs. */
async function asked<Value>(name: string, work: () => Promise<Value>): Promise<Value> {
  process.env['EXPLORE'] = name;
  try {
    return await work();
  } finally {
    delete process.env['EXPLORE'];
  }
}

test('explore prints a one-line summary if all invariants hold', async () => {
  const { said, failure } = await explored({
    ...shop,
    invariants: { charged: ({ effects }) => effects.card.applied.length === 1 },
  });
  assert.equal(failure, undefined);
  assert.equal(said, 'explore once: 32 runs, 5 steps, all invariants hold');
});

const TWO_MAILS = `Invariant "mailed" failed with 1 fault: once/complete#1=crash-before   (run 5 of 32)
    0.001  delivery 1  once/claim order-1 → claimed, token 1893456000001000
    0.002  delivery 1  card.charge({"key":"order-1"}) → ok
    0.003  delivery 1  mail.send(buyer) → ok
    0.003  delivery 1  ✗ the process dies before once/complete
   30.004  delivery 2  once/claim order-1 → a record already exists
   30.005  delivery 2  once/look order-1 → claimed, lease expired
   30.006  delivery 2  once/claim order-1 → claimed, token 1893456030006000
   30.007  delivery 2  card.charge({"key":"order-1"}) → ok   (same key, not applied again)
   30.008  delivery 2  mail.send(buyer) → ok   ← second
   30.009  delivery 2  once/complete order-1 → ok
   30.010  delivery 2  ack → handled
The invariant returned false.
Replay: EXPLORE='once/complete#1=crash-before'
Hint: mail.send took effect twice. A call outside a transaction must be safe to repeat.`;

const mailed = {
  mailed: ({ effects }: SeenOf<typeof shop.effects>) => effects.mail.applied.length <= 1,
};

test('explore reports the simplest failing run with a full trace', async () => {
  const { failure } = await explored({ ...shop, invariants: mailed });
  assert.equal(failure?.message, TWO_MAILS);
  assert.deepEqual(
    [failure.code, failure.invariant, failure.replay],
    ['INVARIANT_BROKEN', 'mailed', 'once/complete#1=crash-before'],
  );
});

test('the EXPLORE environment variable replays only the named case, with the same trace every time', async () => {
  for (let times = 0; times < 100; times += 1) {
    const { failure } = await asked('once/complete#1=crash-before', () =>
      explored({ ...shop, invariants: mailed }),
    );
    assert.equal(failure?.message, TWO_MAILS.replace('run 5 of 32', 'one run'));
  }
});

test('explore prints the trace if the EXPLORE variable names a passing case or "none"', async () => {
  const held = await asked('card.charge#1=error', () => explored(shop));
  assert.match(
    held.said,
    /^explore once: card\.charge#1=error\n[^]*card\.charge\({"key":"order-1"}\) ✗ fails, and is not applied\n[^]*nack: UNAVAILABLE\n[^]*all invariants hold$/,
  );
  const plain = await asked('none', () => explored(shop));
  assert.match(plain.said, /^explore once: none\n.*once\/claim[^✗]*ack → handled\nall invariants hold$/);
});

test('explore reports an unreachable step in the EXPLORE variable, and rejects a malformed case name', async () => {
  const { said } = await asked('card.charge#7=error', () => explored(shop));
  assert.match(said, /not every step of this case was reached$/);
  for (const name of ['once/claim', 'once/claim#1=fire', 'once/claim#0=error', ',']) {
    const refused = asked(name, () => explored(shop));
    await assert.rejects(refused, {
      name: 'ConfigError',
      message: /^EXPLORE is ".*"\. Expected: none, or a comma-separated list of STEP#N=/,
    });
  }
});

test('a bug that needs two faults is found only at depth 2, and the replay name lists both faults', async () => {
  type Sender = Readonly<{ send(): Promise<void> }>;
  const options = {
    effects: { primary: effect<Sender>({ optional: true }), fallback: effect<Sender>({ optional: true }) },
    handler:
      ({ primary, fallback }: { primary: Sender; fallback: Sender }): Handler =>
      async () => {
        await primary.send().catch(() => fallback.send().catch(() => undefined));
        return ack();
      },
    invariants: {
      sent: ({ effects }: SeenOf<Record<'primary' | 'fallback', Effect<Sender>>>) =>
        effects.primary.applied.length + effects.fallback.applied.length > 0,
    },
  };
  assert.equal((await explored({ ...options, depth: 1 })).failure, undefined);
  const { failure } = await explored({ ...options, depth: 2 });
  assert.equal(failure?.replay, 'primary.send#1=error,fallback.send#1=error');
  assert.match(failure.message, /^Invariant "sent" failed with 2 faults: /);
});

test('if there are more cases than `runs`, explore samples them and prints the seed', async () => {
  const { said } = await explored({ ...shop, depth: 2, runs: 100, seed: 7 });
  assert.match(said, /^explore once: 100 of \d{3,} runs, sampled with seed 7, 5 steps, all invariants hold;/);
});

test('a run that skips an effect of the fault-free run violates "nothing is lost"', async () => {
  const { failure } = await explored({
    effects: { mail },
    handler: (given) => async () => {
      await given.mail.send('buyer').catch(() => undefined);
      return ack();
    },
  });
  assert.equal(failure?.invariant, 'nothing is lost');
  assert.match(failure.message, /0 of 1 calls of mail\.send took effect\. \(message 1\)/);
});

test('explore does not report a dead-lettered message as lost', async () => {
  const { failure } = await explored({
    effects: { mail },
    handler: (given) => async () => {
      await given.mail.send('buyer').catch((cause: unknown) => {
        throw new PermanentError('NO_SUCH_BUYER', 'unknown', { cause });
      });
      return ack();
    },
    invariants: {
      answered: ({ outcomes }) =>
        outcomes.every((one) => one?.startsWith('ack ') === true || one === 'dead letter NO_SUCH_BUYER'),
    },
  });
  assert.equal(failure, undefined);
});

test('explore fails if a redelivery publishes a message with a different dedupId', async () => {
  const { failure } = await explored({
    handler:
      (_none, { publisher }) =>
      async (message, context) => {
        const attributes = { dedupId: `${message.id} at ${context.now()}` };
        await publisher.publish({ topic: 'out', data: message.data, attributes });
        return ack();
      },
  });
  assert.equal(failure?.invariant, 'a repeat carries the dedupId of the first time');
});

test('a message that the handler returns keeps one dedupId under every fault', async () => {
  const { failure } = await explored({
    handler: () => async (message) => ack('handled', [{ topic: 'out', data: message.data, attributes: {} }]),
    depth: 2,
    runs: 300,
    invariants: {
      published: ({ published }) =>
        new Set(published.map(({ attributes }) => attributes['dedupId'])).size === 1,
    },
  });
  assert.equal(failure, undefined);
});

test('explore reports a handler that has not finished after an hour of virtual time', async () => {
  const { failure } = await explored({ handler: () => () => new Promise(() => {}) });
  assert.equal(failure?.invariant, 'everything ends within an hour');
  assert.match(failure.message, /even without a fault/);
});

test('an effect with fencedBy rejects the outdated fencing token of a stalled process', async () => {
  const charge = (fencedBy: boolean) =>
    explored({
      effects: {
        card: effect<Card>(fencedBy ? { fencedBy: ({ key, token }) => ({ of: key, token }) } : {}),
      },
      handler:
        (given) =>
        async (message, { fencingToken }) => {
          await given.card.charge({ key: keyOf(message), token: fencingToken });
          return ack();
        },
      invariants: {
        guarded({ effects }) {
          const tokens = effects.card.applied.map(({ args: [order] }) => (order as { token: string }).token);
          assert.deepEqual(tokens, tokens.toSorted(), 'an older token came after a newer one');
        },
      },
    });
  assert.equal((await charge(true)).failure, undefined);
  const { failure } = await charge(false);
  assert.equal(failure?.replay, 'card.charge#1=stall');
  assert.match(failure.message, /an older token came after a newer one/);
});

test('a failure trace omits the messages that are unrelated to the failure', async () => {
  const { failure } = await explored({
    effects: { mail },
    handler: (given) => async (message) => {
      if (keyOf(message) === 'order-2') await given.mail.send('buyer').catch(() => undefined);
      return ack();
    },
    messages: [1, 2, 3].map((order) => ({ data: { order }, dedupId: `order-${order}` })),
  });
  assert.match(failure?.message ?? '', /\(message 2\)/);
  assert.match(failure?.message ?? '', /order-2/);
  assert.doesNotMatch(failure?.message ?? '', /order-[13]/);
});

for (const [what, waits] of [
  ['a clock of its own', () => Date.now()],
  ['a random number', () => Math.random()],
] as const) {
  test(`explore reports NOT_DETERMINISTIC and the first differing step for a handler that uses ${what}`, async () => {
    const { failure } = await explored({
      effects: { mail },
      handler: (given) => async () => {
        await given.mail.send(`buyer ${waits()}`);
        return ack();
      },
    });
    assert.equal(failure?.code, 'NOT_DETERMINISTIC');
    assert.match(
      failure.message,
      /Two runs without a fault differ:\n {2}first: {2}delivery 1 {2}mail\.send\(buyer/,
    );
  });
}

test("a simulated crash resets the handler's in-memory state", async () => {
  const { failure } = await explored({
    effects: { mail },
    handler(given) {
      let mails = 0;
      return async () => {
        mails += 1;
        await given.mail.send(`mail ${mails}`);
        return ack();
      };
    },
    messages: ['a', 'b', 'c'].map((data) => ({ data })),
    invariants: {
      counted({ effects }) {
        const sent = effects.mail.applied.map(({ args }) => args[0]);
        assert.equal(new Set(sent).size, sent.length, `two mails have one number: ${sent.join(', ')}`);
      },
    },
  });
  assert.match(failure?.message ?? '', /^Invariant "counted" failed with 1 fault: .*=crash-before /);
});

test('a handler can sleep on the provided clock without losing its lease', async () => {
  const { failure, said } = await explored({
    effects: { mail },
    handler:
      (given, { clock }) =>
      async (_message, { signal }) => {
        await sleep(clock, 25_000, signal);
        signal.throwIfAborted();
        await given.mail.send('buyer');
        return ack();
      },
  });
  assert.equal(failure, undefined);
  assert.match(said, /all invariants hold/);
});

test('an async invariant is awaited', async () => {
  const { failure } = await explored({
    ...shop,
    invariants: { mailed: async (seen) => mailed.mailed(seen) },
  });
  assert.equal(failure?.message, TWO_MAILS);
});

test('explore treats two copies of an input message as one message and reports no lost work', async () => {
  const { failure } = await explored({
    ...shop,
    messages: [...messages, ...messages],
    invariants: { answered: ({ outcomes }) => outcomes.length === 2 && outcomes.every(Boolean) },
  });
  assert.equal(failure, undefined);
});

test('explore reports no lost work if a fault changes which of two orders gets the last item in stock', async () => {
  const stock = effect({
    fake() {
      let buyer: string | undefined;
      return { reserve: async (order: string) => (buyer ??= order) === order };
    },
  });
  const { failure } = await explored({
    effects: { card, stock },
    handler: (given) => async (message) => {
      if (await given.stock.reserve(message.id)) await given.card.charge({ key: message.id });
      return ack();
    },
    messages: [{ data: 'a' }, { data: 'b' }],
  });
  assert.equal(failure, undefined);
});

test('explore detects a random value even if it is truncated from the trace', async () => {
  const { failure } = await explored({
    effects: { mail },
    handler: (given) => async () => {
      await given.mail.send(`${'x'.repeat(100)} ${Math.random()}`);
      return ack();
    },
  });
  assert.equal(failure?.code, 'NOT_DETERMINISTIC');
});

test('explore works while the test has fake timers enabled', async (t) => {
  t.mock.timers.enable();
  assert.match((await explored(shop)).said, /all invariants hold/);
});

test('explore rejects a handler that is not a factory, and `documents` for a stage without transactions', async () => {
  const handler = (async () => ack()) as never;
  await assert.rejects(explored({ handler }), {
    name: 'ConfigError',
    message: /^The return value of handler is/,
  });
  await assert.rejects(explored({ ...shop, documents: {} }), {
    name: 'ConfigError',
    message: /^documents is/,
  });
});

test("explore's summary counts the messages that are dead-lettered even without a fault", async () => {
  const { said } = await explored({ handler: () => () => Promise.reject(new PermanentError('BAD', 'bad')) });
  assert.match(said, /all invariants hold; messages given up even without a fault: 1$/);
});

test("explore's summary warns about a shared idempotency key and an effect that can be applied twice", async () => {
  const { said } = await explored({
    ...shop,
    handler:
      (given) =>
      async ({ id }) => {
        await given.card.charge({ key: 'constant', token: id });
        await given.mail.send(id);
        return ack();
      },
    messages: [{ data: 'a' }, { data: 'b' }],
  });
  assert.match(
    said,
    /; card.charge ignored a call that reused another message’s idempotency key; mail.send can take effect twice$/,
  );
});

test('explore reports a missing await without crashing the test process', async () => {
  const { failure } = await explored({
    ...shop,
    handler: (given) => async () => {
      void ['a', 'b'].map(async (to) => given.mail.send(to));
      return ack();
    },
  });
  assert.match(
    failure?.message ?? '',
    /The handler finished before mail.send returned\. Is an await missing/,
  );
});

test('explore stops an endless loop and names the repeated call', async () => {
  const { failure } = await explored({
    ...shop,
    handler: (given) => async () => {
      for (;;) await given.mail.send('buyer');
    },
  });
  assert.match(failure?.message ?? '', /mail.send was called 5000 times/);
});

test("an effect's arguments and results are copied, so later mutation does not change them", async () => {
  const fake = (row = { paid: 0 }) => ({ get: async () => row, note: async (_row: object) => {} });
  const { failure } = await explored({
    effects: { db: effect({ fake, reads: ['get'] }) },
    handler:
      ({ db }) =>
      async () => {
        const row = await db.get();
        await db.note(row);
        row.paid += 1;
        return ack();
      },
    invariants: {
      unchanged: ({ effects }) => assert.deepEqual(effects.db.applied.at(-1)?.args, [{ paid: 0 }]),
    },
  });
  assert.equal(failure, undefined);
});
