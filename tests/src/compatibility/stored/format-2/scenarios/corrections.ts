/** Plans that erase dead letters or give them a new `dedupId`, a forced skip, and the retry of a renamed message. */
import assert from 'node:assert/strict';
import { ack, deadLetter, PermanentError } from 'pubsub-guarantees';
import { deadLettering } from 'pubsub-guarantees/dead-letters';
import { type Desk, keepDeadLetters } from 'pubsub-guarantees/desk';
import { sweepPlans } from 'pubsub-guarantees/internal/desk';
import { select } from 'pubsub-guarantees/policies';
import { memoryPublisher } from 'pubsub-guarantees/testing';
import {
  collectInto,
  CONSUMER,
  message,
  PROJECT,
  type Run,
  type Scenario,
  textOf,
  topic,
} from '../scenario.ts';
import { act, listKeys, type Stores, withDesk } from './desk.ts';
import { deliver, withStreams } from './streams.ts';

type Plan = Readonly<{ id: string; state: string }>;

async function storeDeadLetter(
  desk: Desk,
  run: Run,
  id: string,
  dedupId: string,
  body: object,
): Promise<void> {
  const publisher = memoryPublisher();
  const data = Buffer.from(JSON.stringify(body));
  const reject = async () => deadLetter(new PermanentError('REJECTED', 'The order was rejected.'));
  await deadLettering(publisher, topic('dead'))(reject)(
    { ...message(run, id, { dedupId }), data },
    run.context(),
  );
  const letter = { ...message(run, `dead-${id}`, publisher.published[0]?.attributes), data };
  assert.deepEqual(await keepDeadLetters(desk)(letter, run.context()), ack());
}

async function apply(desk: Desk, run: Run, { id }: Plan): Promise<void> {
  await act(desk, 'plans apply', { id, reason: 'A correction' });
  await sweepPlans(desk, run.context());
}

async function findPlan(desk: Desk, state: string): Promise<Plan> {
  const { plans } = await act<{ plans: Plan[] }>(desk, 'plans list');
  return plans.find((plan) => plan.state === state) ?? assert.fail(`No plan has the state ${state}.`);
}

export const erasureScenario: Scenario<Stores> = {
  name: 'erasure',
  outcome: 'a finished erasure is readable, and a draft with two conditions erases only its dead letter',
  sinceFormat: 17,

  write: (stores, run) =>
    withDesk(stores, run, async (desk) => {
      await storeDeadLetter(desk, run, '1', 'a', { customer: 17, shop: 'north' });
      await storeDeadLetter(desk, run, '2', 'b', { customer: 18, shop: 'north' });
      await storeDeadLetter(desk, run, '3', 'c', { customer: 18, shop: 'south' });
      await apply(desk, run, await act(desk, 'dead-letters erase', { key: 'a' }));
      await act(desk, 'dead-letters erase', { where: ['body:/customer=18', 'body:/shop=north'] });
    }),

  resume: (stores, run) =>
    withDesk(stores, run, async (desk) => {
      const finished = await act(desk, 'plans show', { id: (await findPlan(desk, 'done')).id });
      assert.partialDeepStrictEqual(finished, { items: [{ class: 'open' }] });
      const draft = await findPlan(desk, 'draft');
      const shown = JSON.stringify(await act(desk, 'plans show', { id: draft.id }));
      assert.match(shown, /body:\/customer=18.*body:\/shop=north/);
      assert.deepEqual(await listKeys(desk, 'open'), ['b', 'c']);
      await apply(desk, run, draft);
      assert.deepEqual(await listKeys(desk, 'open'), ['c']);
    }),
};

export const emptyIdsScenario: Scenario<Stores> = {
  name: 'empty-ids',
  outcome: 'a drafted edit gives each of two equal messages with an empty ID its own new ID',
  sinceFormat: 17,

  write: (stores, run) =>
    withDesk(stores, run, async (desk) => {
      for (const id of ['1', '2']) await storeDeadLetter(desk, run, id, '', { tick: true });
      await act(desk, 'dead-letters edit', { consumer: CONSUMER, newDedupIds: true });
    }),

  resume: (stores, run) =>
    withDesk(stores, run, async (desk) => {
      await apply(desk, run, await findPlan(desk, 'draft'));
      const { deadLetters } = await act<{ deadLetters: { id: string }[] }>(desk, 'dead-letters list');
      for (const { id } of deadLetters) await act(desk, 'dead-letters resolve', { id, by: 'retry' });
      const ids = run.publisher.published.map(({ attributes }) => attributes['dedupId']);
      assert.equal(new Set(ids.filter(Boolean)).size, 2);
    }),
};

export const renamedRetryScenario: Scenario<Stores> = {
  name: 'renamed-retry',
  outcome: 'a retried message keeps the ID that an operator gave it, although its consumer selects IDs',
  sinceFormat: 17,

  write: (stores, run) =>
    withDesk(stores, run, async (desk) => {
      await storeDeadLetter(desk, run, '1', '17', { id: 17 });
      const { deadLetters } = await act<{ deadLetters: { id: string }[] }>(desk, 'dead-letters list');
      await act(desk, 'dead-letters fix', { id: deadLetters[0]?.id, attributes: ['dedupId=by-hand'] });
    }),

  async resume(_, run, { messages }) {
    const handled: string[][] = [];
    const handle = select({ dedupId: 'body:/id' })(async (delivered) => {
      handled.push([delivered.attributes['dedupId'] ?? '', textOf(delivered)]);
      return ack();
    });
    const subscription = `projects/${PROJECT}/subscriptions/shop-return`;
    for (const { data, attributes } of messages)
      await handle(
        { ...message(run, '2', attributes), data: Buffer.from(data), subscription },
        run.context(),
      );
    assert.deepEqual(handled, [['by-hand', '{"id":17}']]);
  },
};

export const forcedSkipScenario: Scenario<Stores> = {
  name: 'forced-skip',
  outcome: 'a drafted plan with `force` skips a missing number',
  sinceFormat: 18,

  async write(stores, run) {
    await withStreams(stores, run, {}, (streams) => deliver(streams, run, async () => ack(), 'gap', 2));
    await withDesk(stores, run, (desk) => act(desk, 'streams skip', { keys: ['gap'], force: true }), 'fifo');
  },

  async resume(stores, run) {
    await withDesk(stores, run, async (desk) => apply(desk, run, await findPlan(desk, 'draft')), 'fifo');
    const handled: string[] = [];
    await withStreams(stores, run, {}, (streams) => streams.sweep(collectInto(handled))(run.context()));
    assert.deepEqual(handled, ['gap 2']);
  },
};

export const erasurePlanScenario: Scenario<Stores> = {
  name: 'erasure-plan',
  outcome: "a drafted plan of `erase` finds its customer's copy by the stored address",
  sinceFormat: 19,

  write: (stores, run) =>
    withDesk(stores, run, async (desk) => {
      await storeDeadLetter(desk, run, '1', 'a', { customer: 17 });
      await storeDeadLetter(desk, run, '2', 'b', { customer: 18 });
      await act(desk, 'erase', { where: ['body:/customer=17'] });
    }),

  resume: (stores, run) =>
    withDesk(stores, run, async (desk) => {
      await apply(desk, run, await findPlan(desk, 'draft'));
      assert.deepEqual(await listKeys(desk, 'open'), ['b']);
    }),
};

export const discardedRetryScenario: Scenario<Stores> = {
  name: 'discarded-retry',
  outcome: 'a plan that has sent a discarded dead letter reopens it if no result arrives',
  sinceFormat: 19,

  write: (stores, run) =>
    withDesk(stores, run, async (desk) => {
      for (const key of ['a', 'b']) await storeDeadLetter(desk, run, key, key, { key });
      await apply(desk, run, await act(desk, 'dead-letters discard', { key: 'a' }));
      const { id } = await act<Plan>(desk, 'dead-letters relaunch', {
        consumer: CONSUMER,
        state: 'discarded',
      });

      // The process stops after it has stored the item's receipt.
      const stopped = Promise.withResolvers<void>();
      const commit: Desk['records']['commit'] = async (writes) => {
        const result = await desk.records.commit(writes);
        if (!JSON.stringify(writes).includes('receipt')) return result;
        stopped.resolve();
        return new Promise(() => {});
      };
      const dying = {
        ...desk,
        clock: { ...desk.clock, monotonic: () => 0 },
        records: { ...desk.records, commit },
      };
      await Promise.race([
        stopped.promise,
        act(dying, 'plans apply', { id, reason: 'Discarded by mistake' }),
      ]);
      assert.deepEqual(run.publisher.published.map(textOf), ['{"key":"a"}']);
    }),

  resume: (stores, run) =>
    withDesk(stores, run, async (desk) => {
      assert.partialDeepStrictEqual(await sweepPlans(desk, run.context()), { due: 1, done: 1, failed: 0 });
      assert.deepEqual(run.publisher.published, []);
      assert.deepEqual(await listKeys(desk, 'open'), ['a', 'b']);
    }),
};

export const replacedDataScenario: Scenario<Stores> = {
  name: 'replaced-data',
  outcome: 'the erasure of a dead letter includes the copy in which an operator has replaced its data',
  sinceFormat: 19,

  write: (stores, run) =>
    withDesk(stores, run, async (desk) => {
      await storeDeadLetter(desk, run, '1', 'a', { customer: 17 });
      const { deadLetters } = await act<{ deadLetters: { id: string }[] }>(desk, 'dead-letters list');
      await act(desk, 'dead-letters fix', { id: deadLetters[0]?.id, data: btoa('{"customerId":17}') });
    }),

  resume: (stores, run) =>
    withDesk(stores, run, async (desk) => {
      const listBoth = async () => [await listKeys(desk, 'discarded'), await listKeys(desk, 'relaunched')];
      assert.deepEqual(await listBoth(), [['a'], ['a']]);
      await apply(desk, run, await act(desk, 'dead-letters erase', { where: ['body:/customer=17'] }));
      assert.deepEqual(await listBoth(), [[], []]);
    }),
};
