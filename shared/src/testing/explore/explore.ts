/**
 * Runs a handler once for every place at which the world may fail, and rejects with the shortest run that breaks a
 * promise. Everything is in memory and on virtual time: no server, no port, no sleep. Two runs of one case are equal,
 * in any process and on any machine, so the name of a case is all that is needed to see it again.
 */
import type { MemoryTransaction } from '../../dedup/inbox/memory.ts';
import type { InboxHandler } from '../../dedup/inbox/run.ts';
import { refusedAs } from '../../core/errors.ts';
import type { Handler } from '../../core/handler.ts';
import { callable, checkOptions, isObject, oneOf, required, type Shape } from '../../core/options.ts';
import { START_MS } from '../virtual-clock.ts';
import type { Doubles, Effects } from './effect.ts';
import { exploreLevel, SEARCH_SHAPE, type SearchOptions, scenarioOf } from './options.ts';
import { type HandlerParts, inMemory } from './play.ts';
import type { Explored, Level } from './search.ts';
import type { Stage } from './stage.ts';
import { inOrderStage } from './stages/in-order.ts';
import { inboxStage } from './stages/inbox.ts';
import { type JobService, jobsStage } from './stages/jobs.ts';
import { laterStage } from './stages/later.ts';
import { onceStage } from './stages/once.ts';
import { type OutboxHandler, outboxStage } from './stages/outbox.ts';
import { pipelineStage } from './stages/pipeline.ts';
import { type PlainHandler, plainStage, pullStage } from './stages/plain.ts';
import { type SagaService, sagaStage } from './stages/saga.ts';

/** What each stage takes as a handler. */
export type HandlerOf = Readonly<{
  plain: PlainHandler;
  pull: PlainHandler;
  once: Handler;
  inbox: InboxHandler<MemoryTransaction>;
  inOrder: Handler;
  later: Handler;
  pipeline: Handler;
  outbox: OutboxHandler;
  jobs: JobService;
  saga: SagaService;
}>;

/** The guarantee that `explore` puts around a handler. */
export type StageName = keyof HandlerOf;

export type ExploreOptions<Name extends StageName, Given extends Effects> = SearchOptions<Given> &
  Readonly<{
    /** What stands around the handler. */
    stage: Name;
    /**
     * Makes the handler, once for each process of each run: what it keeps in memory is gone when its process dies. It waits
     * for nothing but its effects, its transaction and the clock that it is given.
     */
    handler: (effects: Doubles<Given>, parts: HandlerParts) => HandlerOf[Name];
    /** What the transactions of `inbox`, `outbox`, `jobs` and `saga` find at the beginning, by ID (default: nothing). */
    documents?: Readonly<Record<string, unknown>>;
  }>;

/**
 * Resolves when every promise held in every run, and prints one line. Rejects with ExploreError `INVARIANT_BROKEN` (the
 * first case that broke a promise, with its run line by line) or `NOT_DETERMINISTIC`, and with ConfigError
 * `INVALID_OPTION`. With the variable `EXPLORE` set to the name of a case it plays that one alone and prints its run.
 *
 * A step has up to seven faults: five steps are 32 cases at depth 1, and about 1,000 at depth 2.
 *
 * @example
 * type Card = { charge(order: { key: string }): Promise<void> };
 * await explore({
 *   stage: 'once',
 *   handler: ({ card }) => async (message) => {
 *     await card.charge({ key: message.attributes['dedupId'] ?? message.id });
 *     return ack();
 *   },
 *   effects: { card: effect<Card>({ idempotentBy: (order) => order.key }) },
 *   messages: [{ data: { order: 1 }, dedupId: 'order-1' }],
 *   invariants: { charged: ({ effects }) => effects.card.applied.length === 1 },
 * });
 */
export async function explore<Name extends StageName, Given extends Effects = Record<never, never>>(
  options: ExploreOptions<Name, Given>,
): Promise<Explored> {
  checkOptions<ExploreOptions<StageName, Effects>>(options, SHAPE);
  return exploreLevel(`explore ${options.stage}`, levelOf(STAGES[options.stage](), options), options);
}

/** The runs of a handler inside any stage: the kit's own tests pass mutants. */
export function levelOf<Made, Given extends Effects>(
  stage: Stage<Made>,
  options: Omit<ExploreOptions<StageName, Given>, 'stage' | 'handler'> &
    Readonly<{ handler: (effects: Doubles<Given>, parts: HandlerParts) => NoInfer<Made> }>,
): Level {
  const { handler, documents } = options;
  if (documents !== undefined && stage.hasDocuments !== true)
    throw refusedAs('documents', 'given to a stage without transactions', 'with inbox, outbox, jobs or saga');
  return inMemory({
    ...scenarioOf(options, START_MS),
    stage,
    makeHandler: (doubles, parts) => handler(doubles as Doubles<Given>, parts),
    documents: documents ?? {},
  });
}

const STAGES: Readonly<{ [Name in StageName]: () => Stage<HandlerOf[Name]> }> = {
  plain: plainStage,
  pull: pullStage,
  once: onceStage,
  inbox: inboxStage,
  inOrder: inOrderStage,
  later: laterStage,
  pipeline: pipelineStage,
  outbox: outboxStage,
  jobs: jobsStage,
  saga: sagaStage,
};

const SHAPE: Shape<Required<ExploreOptions<StageName, Effects>>> = {
  stage: required(oneOf(...(Object.keys(STAGES) as StageName[]))),
  handler: required(callable),
  documents: isObject,
  ...SEARCH_SHAPE,
};
