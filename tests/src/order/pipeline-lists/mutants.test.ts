/** Tests that the invariants of `pipeline`'s lists hold under random faults, and that each detects a mutant. */
import type { ListHandler } from '#shared/core/list-handler.ts';
import type { ClaimLists, ClaimStore } from '#shared/dedup/claim-store.ts';
import { dedupList } from '#shared/dedup/dedup-list.ts';
import { byDepth } from '#shared/fixtures/depth.ts';
import { dedupArguments, dedupStage } from '../../../../functions/src/pipelines/dedup-stage.ts';
import { orderedPipeline } from '../../../../functions/src/pipelines/ordered.ts';
import { catchMutants } from '../../engine/catch-mutants.ts';
import { play, type Schedule, schedules, type Way } from './simulation.ts';
import type { Invariant } from './traffic.ts';

const withLists = (change: (lists: ClaimLists, store: ClaimStore) => Partial<ClaimLists>): Way => ({
  claims: (store) => ({ ...store, lists: { ...store.lists!, ...change(store.lists!, store) } }),
});

const recordsBeforePublish = withLists((lists) => ({
  async claim(requests) {
    const answers = await lists.claim(requests);
    await lists.complete(answers.flatMap((answer) => (answer.kind === 'claimed' ? [answer.held] : [])));
    return answers;
  },
}));

const recordsNothing = withLists((_lists, store) => ({
  complete: (held) => Promise.all(held.map(store.release)).then(() => 'completed'),
}));

const recordsSeparately = withLists((_lists, store) => ({
  complete: async (held) =>
    (await Promise.all(held.map(store.complete))).includes('stolen') ? 'stolen' : 'completed',
}));

const usesAnotherClock = withLists((lists) => ({
  claim: async (requests) =>
    (await lists.claim(requests)).map((answer) =>
      answer.kind === 'claimed'
        ? { ...answer, fencingToken: String(BigInt(answer.fencingToken) + 90_000_000n) }
        : answer,
    ),
}));

const ignoresRecords = withLists((lists) => ({
  claim: (requests) => lists.claim(requests.map((request) => ({ ...request, retentionMs: 0 }))),
}));

/** A copy within a list gets a key of its own, because the key includes the consumer. */
const ignoresCopiesInList: Way = {
  createPipeline: async (config, ports) =>
    orderedPipeline(config, ports, { once: dedupStage(config, ports) }, (next): ListHandler => {
      const handler = dedupList(...dedupArguments(config, ports), next);
      return (list) => {
        const ids = list.map(({ message }) => message.attributes['dedupId']);
        return handler(
          list.map((listed, index) =>
            ids.indexOf(ids[index]) === index
              ? listed
              : { ...listed, context: { ...listed.context, consumer: 'other' } },
          ),
        );
      };
    }),
};

const mutants: readonly Readonly<{ name: string; breaks: Invariant; way: Way }>[] = [
  { name: 'a list is recorded before its publish', breaks: 'nothing is lost', way: recordsBeforePublish },
  {
    name: 'a list is published in reverse',
    breaks: 'first publishes are in order',
    way: { publishBatch: (send) => (messages) => send(messages.toReversed()) },
  },
  {
    name: "only the stream's commit records a list",
    breaks: 'a failure repeats at most 50 messages',
    way: recordsNothing,
  },
  {
    name: 'the records are written separately',
    breaks: 'an old number never repeats alone',
    way: recordsSeparately,
  },
  {
    name: "a list's token comes from another clock",
    breaks: 'the fencing token never falls',
    way: usesAnotherClock,
  },
  {
    name: 'a list ignores earlier records',
    breaks: 'a copy under a new number is dropped',
    way: ignoresRecords,
  },
  {
    name: 'a list ignores copies within itself',
    breaks: 'a copy under a new number is dropped',
    way: ignoresCopiesInList,
  },
];

/** Only an extended batch has several lists between two commits of its stream. */
const CRASH_IN_EXTENDED_BATCH: Schedule = {
  length: 1_100,
  hasRival: true,
  faults: { 'publish 4': { kind: 'crash', when: 'after' } },
};

await catchMutants(
  { asBuilt: {}, mutants, schedules, play },
  { numRuns: byDepth(100, 1_000), examples: [CRASH_IN_EXTENDED_BATCH], caughtBy: [15, 2, 1, 52, 2, 2, 2] },
);
