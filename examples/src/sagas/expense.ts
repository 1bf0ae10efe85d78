/**
 * The expense saga: it reserves the budget, waits for a person's approval (the pivot) and transfers the money. Approval
 * may take days, so it is requested once a day. The deadline cancels the saga after ten days.
 */
import { defineSaga } from 'pubsub-guarantees/sagas';

export type Expense = Readonly<{
  id: string;
  /** In cents. */
  amount: number;
  what: string;
}>;

export const expense = defineSaga<Expense>('expense', { version: 1, deadline: '10d' })
  .compensable('budget', {
    topic: 'expense-budget',
    do: ({ id, amount }) => ({ id, reserve: amount }),
    undo: ({ id }) => ({ id }),
  })
  // There are more daily attempts than days until the deadline, so the deadline ends the wait.
  .pivot('approval', {
    topic: 'expense-approvals',
    do: ({ id, amount, what }) => ({ id, amount, what }),
    replyTimeout: '1d',
    maxAttempts: 20,
  })
  .retriable('transfer', { topic: 'expense-budget', do: ({ id, amount }) => ({ id, transfer: amount }) });
