/** Streams whose position is far from number 1. */
import assert from 'node:assert/strict';
import { ack } from 'pubsub-guarantees';
import { collectInto, type Scenario } from '../scenario.ts';
import { deliver, type Stores, withStreams } from './streams.ts';

export const receiptPagesScenario: Scenario<Stores> = {
  name: 'receipt-pages',
  outcome: 'a copy that is over 100 numbers old is acknowledged without running',
  sinceFormat: 19,

  // The messages are held until number 1 arrives, so they run in a few batches.
  write: (stores, run) =>
    withStreams(stores, run, {}, async (streams) => {
      for (let number = 110; number >= 1; number -= 1)
        await deliver(streams, run, async () => ack(), 'long', number);
      await streams.sweep(async () => ack())(run.context());
    }),

  resume: (stores, run) =>
    withStreams(stores, run, {}, async (streams) => {
      const handled: string[] = [];
      for (const number of [2, 111])
        assert.equal((await deliver(streams, run, collectInto(handled), 'long', number)).kind, 'ack');
      assert.deepEqual(handled, ['long 111']);
    }),
};

const atCounter = (next: number) =>
  ({ start: { read: async () => ({ next, epoch: 'epoch' }) }, gap: { timeout: '1m' } }) as const;

export const openingsScenario: Scenario<Stores> = {
  name: 'openings',
  outcome: "a stream waits for the number that its counter had at the stream's start",
  sinceFormat: 19,

  write: (stores, run) =>
    withStreams(stores, run, atCounter(5), async (streams) => {
      await deliver(streams, run, async () => ack(), 'joined', 6);
      stores.advance(120_000);
      await streams.sweep(async () => ack())(run.context());
    }),

  resume: (stores, run) =>
    withStreams(stores, run, atCounter(7), async (streams) => {
      const handled: string[] = [];
      await streams.sweep(collectInto(handled))(run.context());
      await deliver(streams, run, collectInto(handled), 'joined', 5);
      assert.deepEqual(handled, ['joined 5', 'joined 6']);
    }),
};
