import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { FieldValue, type Transaction } from '@google-cloud/firestore';
import { done, type ParticipantStep, refused, undone } from '#shared/sagas/participant.ts';
import { checkCommutes } from '#shared/testing/check-commutes.ts';
import { onLocalStack, type OpenedFirestore } from '../support/firestore-servers.ts';

let opened: OpenedFirestore;
before(async () => {
  opened = await onLocalStack('enforce');
});
after(() => opened.close());

const account = () => opened.firestore.doc('accounts/ada');
const check = (step: ParticipantStep<Transaction>, bodies = [10, 25]) =>
  checkCommutes(step, {
    bodies,
    reset: () => account().set({ free: 100 }),
    transact: (work) => opened.firestore.runTransaction(work),
    observe: async () => (await account().get()).get('free'),
  });

const credit: ParticipantStep<Transaction> = {
  async do(amount: number, { transaction, saga }) {
    const free: number = (await transaction.get(account())).get('free');
    if (free < amount) return refused('LIMIT');
    transaction.update(account(), { free: free - amount, [`before${saga.id}`]: free });
    return done();
  },
  async undo(amount: number, { transaction }) {
    transaction.update(account(), { free: FieldValue.increment(amount) });
    return undone();
  },
};

test('checkCommutes accepts an undo that adds its amount back, in all 19 interleavings of two sagas', async () => {
  assert.equal(await check(credit), 19);
});

test('checkCommutes reports the shortest failing order for an undo that restores the old value', async () => {
  const restoring: ParticipantStep<Transaction> = {
    ...credit,
    async undo(_amount, { transaction, saga }) {
      transaction.update(account(), { free: (await transaction.get(account())).get(`before${saga.id}`) });
      return undone();
    },
  };
  const lines = [
    'The step does not commute. These orders leave different data:',
    '  do(bodies[1]) leaves 75',
    '  do(bodies[0]), do(bodies[1]), undo(bodies[0]) leaves 100',
  ];
  await assert.rejects(check(restoring), { message: lines.join('\n') });
});

test('checkCommutes skips interleavings in which the step refuses one of two conflicting sagas', async () => {
  assert.equal(await check(credit, [60, 70]), 9);
});

test('checkCommutes fails if the step refuses a sample command in every order, or refuses an undo', async () => {
  await assert.rejects(check(credit, [10, 200]), /refuses bodies\[1\] in every order/);
  await assert.rejects(
    check({ ...credit, undo: async () => refused('NO') }),
    /undo\(bodies\[0\]\) ends with .*NO/,
  );
});

test('checkCommutes rejects fewer than two sample commands, and a step without an undo', async () => {
  await assert.rejects(check(credit, [10]), /bodies is .*Expected: an array of 2 to 3/);
  await assert.rejects(check({ do: async () => done() }), /step.undo is undefined/);
});
