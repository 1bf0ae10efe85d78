/** The tests of `app.transaction`, the inbox and saga steps, which run unchanged against Firestore and Postgres. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { PubSub } from '@google-cloud/pubsub';
import {
  type App,
  type AppMessage,
  deadLetter,
  defineSaga,
  PermanentError,
  refused,
} from 'pubsub-guarantees/app';
import { until } from 'pubsub-guarantees-emulator';
import type { DevStack } from './dev-stack.ts';
import { settled, stackState, takeDeadLetters } from './suite.ts';

type Ground<Tx> = Readonly<{
  dev: DevStack;
  pubsub: PubSub;
  open(t: TestContext): App<Tx> & Readonly<{ problems: string[] }>;
  /** Adds a row without a unique key, so that a repeated write shows. */
  write(transaction: Tx, text: string): Promise<unknown>;
  /** Returns the sorted texts that start with `prefix`. */
  rows(prefix: string): Promise<readonly string[]>;
  /** Calls `work` with a transaction that no app has opened. */
  inForeignTransaction(work: (transaction: Tx) => Promise<void>): Promise<void>;
}>;

export const transactionSubscribers = (store: string): string => `topics: { rows: {} }
subscribers:
  events: { topic: events }
  copies: { topic: copies }
  reminders: { topic: reminders, later: true }
  billing: { topic: orders, inbox: true, store: ${store} }
  ledger: { topic: entries, inbox: true, inOrder: true, store: ${store} }
  delayed: { topic: delayed, inbox: true, later: true, expire: { after: 1h }, store: ${store} }
  prices: { topic: prices, inbox: true, store: ${store}, latest: { key: body:/id, version: body:/version } }
  fulfil: { topic: fulfil, later: true }
  stock: { topic: stock, store: ${store} }
  payments: { topic: payments }
`;

export function transactionContract<Tx>(ground: Ground<Tx>): void {
  const { dev, pubsub, open, write, rows } = ground;
  const collect = (app: App<Tx>, subscriber: string): AppMessage[] => {
    const messages: AppMessage[] = [];
    app.subscribe(subscriber, (message) => messages.push(message));
    return messages;
  };
  const bodiesOf = (messages: readonly AppMessage[]): string[] =>
    messages.map((message) => message.json<string>()).toSorted();

  test('a transaction commits its writes and publishes its messages, whichever comes first', async (t) => {
    const app = open(t);
    const events = collect(app, 'events');
    const dedupIds = await app.transaction(async (transaction) => {
      const first = await app.publish('events', 'before', { transaction, dedupId: 'mine' });
      await write(transaction, 'commit');
      return [first, await app.publish('events', 'after', { transaction })];
    });
    await settled();
    assert.deepEqual(await rows('commit'), ['commit']);
    assert.deepEqual(bodiesOf(events), ['after', 'before']);
    assert.equal(dedupIds[0], 'mine');
    assert.deepEqual(events.map(({ attributes }) => attributes['dedupId']).toSorted(), dedupIds.toSorted());
    assert.deepEqual(app.problems, []);
  });

  test('a transaction whose callback throws writes and publishes nothing', async (t) => {
    const app = open(t);
    const events = collect(app, 'events');
    const work = async (transaction: Tx): Promise<void> => {
      await write(transaction, 'rollback');
      await app.publish('events', 'rollback', { transaction });
      throw new Error('out of stock');
    };
    await assert.rejects(app.transaction(work), /out of stock/);
    await settled();
    assert.deepEqual([await rows('rollback'), events], [[], []]);
  });

  test('a foreign, ended or undefined transaction is rejected and never becomes an immediate publish', async (t) => {
    const [app, otherApp] = [open(t), open(t)];
    const events = collect(app, 'events');
    const publish = (options: unknown): Promise<string> => app.publish('events', 'x', options as object);
    const foreign = /transaction is not a transaction that this app has opened/;
    await ground.inForeignTransaction((transaction) => assert.rejects(publish({ transaction }), foreign));
    await otherApp.transaction((transaction) => assert.rejects(publish({ transaction }), foreign));
    await app.transaction((transaction) =>
      assert.rejects(publish(transaction), /Expected: \{ transaction \}/),
    );
    await assert.rejects(publish({ transaction: undefined }), /transaction is undefined/);
    await assert.rejects(publish({ transaction: null }), foreign);
    const [ended] = await app.transaction((transaction) => [transaction]);
    await assert.rejects(publish({ transaction: ended }), { code: 'TRANSACTION_OVER' });
    await settled();
    assert.deepEqual(events, []);
    assert.equal(app.problems.filter((line) => line.includes('was not written')).length, 6);
  });

  test('a publish without await is still part of its transaction', async (t) => {
    const app = open(t);
    const events = collect(app, 'events');
    await app.transaction((transaction) => void app.publish('events', 'unawaited', { transaction }));
    await settled();
    assert.deepEqual(bodiesOf(events), ['unawaited']);
  });

  test('an invalid publish fails its transaction, even if it is not awaited or its error is caught', async (t) => {
    const app = open(t);
    const calls = [
      (transaction: Tx) => void app.publish('events', 'x', { transaction, delay: -1 }),
      (transaction: Tx) => app.publish('events', 'x', { transaction, delay: -1 }).catch(() => {}),
    ];
    for (const call of calls) {
      const work = (transaction: Tx) => write(transaction, 'invalid').then(() => call(transaction));
      await assert.rejects(app.transaction(work), { code: 'INVALID_MESSAGE' });
    }
    assert.deepEqual(await rows('invalid'), []);
  });

  test('a write after the end of its transaction is an error', async (t) => {
    const [ended] = await open(t).transaction((transaction) => [transaction]);
    await assert.rejects(async () => write(ended as Tx, 'late'), { code: 'TRANSACTION_OVER' });
    assert.deepEqual(await rows('late'), []);
  });

  test('a message that the outbox cannot take is rejected at the call, with its cause', async (t) => {
    const app = open(t);
    const cases = [
      ['x'.repeat(2_000_000), {}, /a transaction can publish at most \d+ per message/],
      ['x', { sequenceKey: 'a', delay: '1h' }, /delay/],
      ['x', { sequenceKey: '' }, /sequenceKey has 0 bytes/],
    ] as const;
    for (const [body, options, error] of cases) {
      const work = (transaction: Tx) =>
        assert.rejects(app.publish('events', body, { ...options, transaction }), error);
      await assert.rejects(app.transaction(work), error);
    }
  });

  test('each topic and key has its own numbers, also if writers take the keys in opposite orders', async (t) => {
    const app = open(t);
    const [events, copies] = [collect(app, 'events'), collect(app, 'copies')];
    const place = (index: number): Promise<void> =>
      app.transaction(async (transaction) => {
        for (const sequenceKey of index % 2 === 0 ? ['a', 'b'] : ['b', 'a'])
          await app.publish('events', index, { transaction, sequenceKey });
        await app.publish('copies', index, { transaction, sequenceKey: 'a' });
      });
    await Promise.all([0, 1, 2].map(place));
    await until(() => events.length >= 6 && copies.length >= 3);
    await settled();
    const numbers = [...events, ...copies].map(
      ({ attributes }) => `${attributes['sequenceKey']} ${attributes['sequence']}`,
    );
    const expected = ['copies:a', 'events:a', 'events:b'].flatMap((key) =>
      [1, 2, 3].map((number) => `${key} ${number}`),
    );
    assert.deepEqual([...new Set(numbers)].toSorted(), expected);
  });

  test('a canceled reminder stays canceled if the row that set it is published late or twice', async (t) => {
    const app = open(t);
    const reminders = collect(app, 'reminders');
    // The rows go to another topic first, so that the test can publish their exact content in any order.
    const [spy] = await pubsub.topic('rows').createSubscription('spy');
    const published: Readonly<{ data: Buffer; attributes: Record<string, string> }>[] = [];
    spy.on('message', (message) => (published.push(message), message.ack()));
    const set = (transaction: Tx, scheduleKey: string) =>
      app.publish('rows', scheduleKey, { transaction, scheduleKey, delay: '1h' });
    const cancel = (transaction: Tx, scheduleKey: string) =>
      app.publish('rows', undefined, { transaction, scheduleKey, cancel: true });
    await app.transaction((transaction) => set(transaction, 'two transactions'));
    await app.transaction((transaction) => cancel(transaction, 'two transactions'));
    await app.transaction((transaction) =>
      Promise.all([set(transaction, 'one'), cancel(transaction, 'one')]),
    );
    await app.transaction((transaction) =>
      Promise.all([cancel(transaction, 'kept'), set(transaction, 'kept')]),
    );
    await until(() => published.length >= 6);
    await spy.close();
    await spy.delete();
    const cancellations = published.filter(({ data }) => data.length === 0);
    const schedules = published.filter(({ data }) => data.length > 0);
    for (const { data, attributes } of [...cancellations, ...schedules, ...cancellations, ...schedules])
      await pubsub.topic('reminders').publishMessage({ data, attributes });
    await until(async () => (await stackState()).unacked === 0);
    await dev.advance('2h');
    await settled();
    assert.deepEqual(bodiesOf(reminders), ['kept']);
  });

  test('an inbox handler commits once, and only a run that acknowledges publishes', async (t) => {
    const app = open(t);
    const events = collect(app, 'events');
    const commits: string[] = [];
    app.subscribe('billing', async (message, { transaction, afterCommit }) => {
      const id = message.json<string>();
      await write(transaction, `invoice ${id}`);
      await app.publish('events', id, { transaction, sequenceKey: 'invoices' });
      afterCommit(() => commits.push(id));
      const error = new PermanentError('NO_TAX_RATE', 'No tax rate.');
      if (id === 'thrown') throw error;
      return id === 'returned' ? deadLetter(error) : undefined;
    });
    for (const id of ['thrown', 'returned']) await app.publish('orders', id, { dedupId: id });
    assert.deepEqual(await takeDeadLetters('billing', 2), [
      '"returned": NO_TAX_RATE',
      '"thrown": NO_TAX_RATE',
    ]);
    for (const id of ['a', 'a', 'b']) {
      await app.publish('orders', id, { dedupId: id });
      await settled();
    }
    assert.deepEqual(
      [await rows('invoice'), commits],
      [
        ['invoice a', 'invoice b'],
        ['a', 'b'],
      ],
    );
    assert.deepEqual(
      events.map((event) => [event.json(), event.attributes['sequence']]),
      [
        ['a', '1'],
        ['b', '2'],
      ],
    );
    assert.doesNotMatch(app.problems.join('\n'), /asks for "once"/);
  });

  test('an inbox handler runs in sequence order with inOrder', async (t) => {
    const app = open(t);
    const commits: unknown[] = [];
    app.subscribe('ledger', async (message, { transaction, afterCommit }) => {
      await write(transaction, `entry ${message.text()}`);
      afterCommit(() => commits.push(message.json()));
    });
    for (const sequence of [3, 2, 2, 1])
      await app.publish('entries', sequence, { sequenceKey: 'a', sequence });
    await until(() => commits.length === 3);
    await settled();
    assert.deepEqual(
      [commits, await rows('entry')],
      [
        [1, 2, 3],
        ['entry 1', 'entry 2', 'entry 3'],
      ],
    );
  });

  test('an inbox handler runs when its message is due, and a late copy is a duplicate although it has expired', async (t) => {
    const app = open(t);
    app.subscribe('delayed', (message, { transaction }) =>
      write(transaction, `due ${message.json<string>()}`),
    );
    await app.publish('delayed', 'a', { dedupId: 'a', delay: '1h' });
    await settled(1);
    assert.deepEqual(await rows('due'), []);
    await dev.advance('1h');
    await settled();
    const attributes = { originPublishTime: '2020-01-01T00:00:00Z' };
    for (const id of ['a', 'b']) await app.publish('delayed', id, { dedupId: id, attributes });
    assert.deepEqual(await takeDeadLetters('delayed', 1), ['"b": EXPIRED']);
    await settled();
    assert.deepEqual(await rows('due'), ['due a']);
  });

  test('an inbox handler never starts for a stale version', async (t) => {
    const app = open(t);
    app.subscribe('prices', (message, { transaction }) => write(transaction, `price ${message.text()}`));
    for (const version of [2, 1]) {
      await app.publish('prices', { id: 'a', version });
      await settled();
    }
    assert.deepEqual(await rows('price'), ['price {"id":"a","version":2}']);
  });

  test('a subscriber without the inbox names the missing key if its handler reads the transaction', async (t) => {
    const app = open(t);
    const errors: unknown[] = [];
    app.subscribe('events', (_message, context) => {
      assert.equal({ ...context }.consumer, 'events');
      assert.throws(
        () => context.transaction,
        (error) => errors.push(error) > 0,
      );
    });
    await app.publish('events', 'x');
    await settled();
    assert.match(
      String(errors[0]),
      /context\.transaction is not available.*"inbox: true" for the subscriber "events"/,
    );
  });

  test('a saga starts with its transaction, and a rejected step writes and publishes nothing', async (t) => {
    const app = open(t);
    const events = collect(app, 'events');
    const definition = defineSaga<string>('fulfil', { version: 1, deadline: '30m' })
      .compensable('reserve', { topic: 'stock', do: (id) => id, undo: (id) => id })
      .pivot('charge', { topic: 'payments', do: (id) => id });
    const record = async (text: string, transaction: Tx): Promise<void> => {
      await write(transaction, `step ${text}`);
      await app.publish('events', text, { transaction });
    };
    const saga = app.saga(definition, {
      reserve: {
        async do(id: string, { transaction }) {
          await record(`do ${id}`, transaction);
          return id === 'sold out' ? refused('SOLD_OUT') : undefined;
        },
        undo: (id: string, { transaction }) => record(`undo ${id}`, transaction),
      },
      charge: { call: (id: string) => (id === 'declined' ? refused('DECLINED') : undefined) },
    });
    const rolledBack = app.transaction(async (transaction) => {
      await saga.start('never', 'never', { transaction });
      throw new Error('rolled back');
    });
    await assert.rejects(rolledBack, /rolled back/);
    await assert.rejects(saga.start('never', 'never', { transaction: undefined as Tx }), /is undefined/);
    const ids = ['paid', 'declined', 'sold out'];
    await app.transaction((transaction) => Promise.all(ids.map((id) => saga.start(id, id, { transaction }))));
    const states = await Promise.all(ids.map(async (id) => (await saga.result(id)).state));
    assert.deepEqual(states, ['completed', 'compensated', 'compensated']);
    await until(() => events.length >= 3);
    assert.deepEqual(await rows('step'), ['step do declined', 'step do paid', 'step undo declined']);
    assert.deepEqual(bodiesOf(events), ['do declined', 'do paid', 'undo declined']);
  });

  test('close waits for an open transaction, and then rejects new transactions and ready()', async (t) => {
    const app = open(t);
    await app.ready();
    const [started, gate] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const committed = app.transaction(async (transaction) => {
      started.resolve();
      await gate.promise;
      await write(transaction, 'closing');
      await app.publish('copies', 'closing', { transaction });
    });
    await started.promise;
    const closed = app.close();
    await assert.rejects(app.ready(), { code: 'STOPPING' });
    await nextTurn();
    gate.resolve();
    await closed;
    assert.deepEqual(await rows('closing'), ['closing']);
    await committed;
    await assert.rejects(
      app.transaction(() => {}),
      { code: 'PUBLISHER_CLOSED' },
    );
    assert.deepEqual(app.problems, []);
    const copies = collect(open(t), 'copies');
    await until(() => bodiesOf(copies).includes('closing'));
  });
}
