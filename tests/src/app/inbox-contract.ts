/** The tests of an app's inbox handlers and saga steps, which run unchanged against Firestore and Postgres. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { deadLetter, defineSaga, PermanentError, refused } from 'pubsub-guarantees/app';
import { until } from 'pubsub-guarantees-emulator';
import { settled, takeDeadLetters } from './suite.ts';
import { bodiesOf, collect, type Ground } from './transaction-ground.ts';

export function inboxContract<Tx>({ dev, open, write, rows }: Ground<Tx>): void {
  void test('an inbox handler commits once, and only a run that acknowledges publishes', async (t) => {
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
      await until(() => bodiesOf(events).includes(id));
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

  void test('an inbox handler that forgets its transaction runs once, and its dead letter names the remedy', async (t) => {
    const app = open(t);
    const events = collect(app, 'events');
    let runs = 0;
    app.subscribe('billing', async (_message, { transaction }) => {
      runs += 1;
      await write(transaction, 'forgotten');
      void app.publish('events', 'forgotten');
    });
    await app.publish('orders', 'x');
    const [letter = ''] = await takeDeadLetters('billing', 1, 'deadLetterError');
    assert.match(
      letter,
      /app\.publish was called inside .* Pass \{ transaction \}.*\{ transaction: false \}/,
    );
    await settled();
    assert.deepEqual([runs, await rows('forgotten'), events], [1, [], []]);
  });

  void test('an afterCommit callback can publish without a transaction', async (t) => {
    const app = open(t);
    const events = collect(app, 'events');
    app.subscribe('billing', (_message, { afterCommit }) =>
      afterCommit(() => void app.publish('events', 'x')),
    );
    await app.publish('orders', 'x');
    await until(() => events.length === 1);
    await settled();
  });

  void test('an inbox handler runs in sequence order with inOrder', async (t) => {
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

  void test('an inbox handler runs when its message is due, and a late copy is a duplicate although it has expired', async (t) => {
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

  void test('an inbox handler never starts for a stale version', async (t) => {
    const app = open(t);
    app.subscribe('prices', (message, { transaction }) => write(transaction, `price ${message.text()}`));
    for (const version of [2, 1]) {
      await app.publish('prices', { id: 'a', version });
      await settled();
    }
    assert.deepEqual(await rows('price'), ['price {"id":"a","version":2}']);
  });

  void test('a handler without the inbox gets no transaction, and one warning that names the missing key', async (t) => {
    const app = open(t);
    const reads: unknown[] = [];
    app.subscribe('events', (_message, context) =>
      reads.push([
        { ...context }.consumer,
        'transaction' in context,
        context.transaction,
        context.afterCommit,
      ]),
    );
    await app.publish('events', 'x');
    await settled();
    assert.deepEqual(reads, [['events', false, undefined, undefined]]);
    assert.deepEqual(app.problems, [
      'The handler read context.transaction, which is undefined. Set "inbox: true" for the subscriber "events".',
    ]);
  });

  void test('a saga starts with its transaction, and a rejected step writes and publishes nothing', async (t) => {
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
    await assert.rejects(saga.start('never', 'never', { tx: 1 } as object), { code: 'INVALID_OPTION' });
    const ids = ['paid', 'declined', 'sold out'];
    await app.transaction((transaction) => Promise.all(ids.map((id) => saga.start(id, id, { transaction }))));
    const states = await Promise.all(ids.map(async (id) => (await saga.result(id)).state));
    assert.deepEqual(states, ['completed', 'compensated', 'compensated']);
    await until(() => events.length >= 3);
    assert.deepEqual(await rows('step'), ['step do declined', 'step do paid', 'step undo declined']);
    assert.deepEqual(bodiesOf(events), ['do declined', 'do paid', 'undo declined']);
  });
}
