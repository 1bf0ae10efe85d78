/** The tests of calls that would escape a transaction, which run unchanged against Firestore and Postgres. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { defineSaga } from 'pubsub-guarantees/app';
import { settled } from './suite.ts';
import { bodiesOf, collect, type Ground } from './transaction-ground.ts';

const CHARGE = { topic: 'payments', do: (id: string) => id };

export function escapeContract<Tx>({ open, write, rows }: Ground<Tx>): void {
  void test('a call without the open transaction is rejected and fails it, even if the error is dropped', async (t) => {
    const [app, otherApp] = [open(t), open(t)];
    const events = collect(app, 'events');
    const saga = app.saga(defineSaga<string>('fulfil', { version: 1 }).pivot('charge', CHARGE));
    const calls: readonly (() => Promise<unknown>)[] = [
      () => app.publish('events', 'escaped'),
      () => otherApp.publish('events', 'escaped'),
      () => app.enqueue('confirm', 'escaped'),
      () => saga.start('escaped', 'escaped'),
      () => app.transaction((inner) => write(inner, 'escaped')),
    ];
    const expected = { name: 'PermanentError', code: 'INVALID_OPTION', message: /\{ transaction: false \}/ };
    for (const call of calls) {
      const wrap = () => call().catch(() => Promise.reject(new Error('Could not bill.')));
      for (const use of [call, wrap, () => void call(), () => call().catch(() => {})])
        await assert.rejects(
          app.transaction((transaction) => write(transaction, 'escaped').then(use)),
          expected,
        );
    }
    await settled();
    assert.deepEqual([await rows('escaped'), events], [[], []]);
  });

  void test('a call with transaction: false survives the rollback', async (t) => {
    const app = open(t);
    const events = collect(app, 'events');
    const work = async (): Promise<void> => {
      await app.publish('events', 'audit', { transaction: false });
      const record = (transaction: Tx) =>
        write(transaction, 'survivor').then(() => app.publish('events', 'inner', { transaction }));
      await app.transaction(record, { transaction: false });
      throw new Error('out of stock');
    };
    await assert.rejects(app.transaction(work), /out of stock/);
    await settled();
    assert.deepEqual([await rows('survivor'), bodiesOf(events)], [['survivor'], ['audit', 'inner']]);
    const unnumbered = app.publish('events', 'x', { transaction: false, sequenceKey: 'a' });
    await assert.rejects(unnumbered, /sequenceKey without a sequence/);
  });

  void test('a concurrent call, and a call that the callback starts for later, need no option', async (t) => {
    const app = open(t);
    const events = collect(app, 'events');
    const [started, gate] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const ended = Promise.withResolvers<void>();
    const committed = app.transaction(async () => {
      const later = ended.promise.then(() => app.publish('events', 'later'));
      started.resolve();
      await gate.promise;
      return { later };
    });
    await started.promise;
    await app.publish('events', 'concurrent');
    gate.resolve();
    const { later } = await committed;
    ended.resolve();
    await later;
    await settled();
    assert.deepEqual(bodiesOf(events), ['concurrent', 'later']);
  });
}
