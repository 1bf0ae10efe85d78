/**
 * The `inOrder` stage: in-memory streams whose requests are steps, and a sweep every minute. It checks that the handler
 * receives each stream's messages in sequence.
 */
import { parseDeliveryOptions, type Sequence } from '../../../core/attributes.ts';
import { contextFor } from '../../../core/context.ts';
import { storeUnavailable } from '../../../core/errors.ts';
import { guarded } from '../../../guarded.ts';
import type { Handler } from '../../../core/handler.ts';
import { silent } from '../../../core/log.ts';
import type { Message } from '../../../core/message.ts';
import { type OrderedDelivery, orderedDelivery } from '../../../order/in-order.ts';
import { type MemoryStreams, memoryStreams } from '../../../order/memory.ts';
import type { StreamAdmin, StreamRef, StreamStore } from '../../../order/stream/stream-store.ts';
import type { SimulatedProcess } from '../machine.ts';
import { SOURCE } from '../messages.ts';
import { DEAD_LETTER_TOPIC } from '../observed.ts';
import {
  CONSUMER,
  type RunContext,
  deliverTo,
  type BackgroundPass,
  type Stage,
  withStoreSteps,
  observeHandler,
} from '../stage.ts';
import { BUILT_IN_INVARIANTS, type StepKind } from '../world.ts';

const SWEEP_EVERY_MS = 60_000;

/** Creates in-order delivery on a store with injected faults. The kit's own tests pass a mutant. */
type OrderedDeliveryFactory = typeof orderedDelivery;

export const inOrderStage = (createOrderedDelivery?: OrderedDeliveryFactory): Stage<Handler> => ({
  open(runContext) {
    const streams = openStreams(runContext, createOrderedDelivery);
    return {
      start(simulatedProcess, publisher, handler) {
        const streamDelivery = streams.start(simulatedProcess);
        const orderCheckedHandler = streams.inTurn(
          observeHandler(runContext, handler, { endsBy: 'ack', isLeased: true }),
        );
        const guardedHandler = guarded(orderCheckedHandler, {
          publisher,
          deadLetterTopic: DEAD_LETTER_TOPIC,
          inOrder: streamDelivery.middleware,
        });
        return {
          deliver: deliverTo(guardedHandler, simulatedProcess),
          passes: [createSweepPass(streamDelivery, guardedHandler.inner, simulatedProcess)],
        };
      },
      hasWork: streams.hasWork,
    };
  },
});

/** The streams of a run. */
export type Streams = Readonly<{
  start(simulatedProcess: SimulatedProcess): OrderedDelivery;
  /** Wraps the handler to check the order of sequence numbers. */
  inTurn(handler: Handler): Handler;
  hasWork(): boolean;
}>;

export function openStreams(
  runContext: RunContext,
  createOrderedDelivery: OrderedDeliveryFactory = orderedDelivery,
): Streams {
  const { world, observed, messages, indexOf } = runContext;
  const store = memoryStreams({ clock: world.clock });
  const sequences = messages.map((message, index) =>
    indexOf(message) === index ? sequenceOf(message) : undefined,
  );
  const streamKeys = new Set(sequences.map((sequence) => sequence?.key).filter((key) => key !== undefined));
  const startedMessages = new Set<number>();

  /** Returns the earlier sequence numbers in the stream whose handler has not finished. */
  const unfinishedBefore = ({ key, number }: Sequence): readonly number[] =>
    sequences.flatMap((otherSequence, index) =>
      otherSequence?.key === key && otherSequence.number < number && !observed.isCompleted(index)
        ? [otherSequence.number]
        : [],
    );
  return {
    start: (simulatedProcess) =>
      createOrderedDelivery(withStreamSteps(simulatedProcess, store, runContext), {
        clock: simulatedProcess.clock,
        newId: simulatedProcess.newId,
        // The default last try would come after the run's hour.
        retry: { maxAttempts: 10 },
      }),
    inTurn: (handler) => async (message, context) => {
      const index = indexOf(message);
      const sequence = index === undefined ? undefined : sequences[index];
      if (index !== undefined && sequence !== undefined && !startedMessages.has(index)) {
        startedMessages.add(index);
        const unfinishedNumbers = unfinishedBefore(sequence);
        if (unfinishedNumbers.length > 0)
          world.broke(
            BUILT_IN_INVARIANTS.order,
            `Sequence number ${sequence.number} started before ${unfinishedNumbers.join(', ')} finished.`,
            index,
          );
      }
      return handler(message, context);
    },
    hasWork: () =>
      [...streamKeys].some(
        (key) => store.heldNumbers({ consumer: CONSUMER, source: SOURCE, key }).length > 0,
      ),
  };
}

export const createSweepPass = (
  streamDelivery: OrderedDelivery,
  innerHandler: Handler,
  simulatedProcess: SimulatedProcess,
): BackgroundPass => {
  const sweep = streamDelivery.sweep(innerHandler);
  return {
    name: 'sweep',
    everyMs: SWEEP_EVERY_MS,
    run: () => sweep(contextFor(simulatedProcess.clock, { consumer: CONSUMER, log: silent })),
  };
};

function withStreamSteps(
  simulatedProcess: SimulatedProcess,
  store: MemoryStreams,
  runContext: RunContext,
): StreamStore & StreamAdmin {
  const callAsStep = <Value>(
    name: string,
    kind: StepKind,
    key: string,
    apply: () => Promise<Value>,
    describeResult: (value: Value) => string,
  ) =>
    simulatedProcess.call({
      name: `order/${name}`,
      kind,
      about: () => `order/${name} ${key}`,
      apply,
      answer: describeResult,
      lost: storeUnavailable,
    });
  const describeStream = (ref: StreamRef): string => {
    const state = store.stateOf(ref);
    if (state === undefined) return 'a new stream';
    return `${state.last} done, ${state.held} held${state.lease ? ', leased' : ''}${state.blocked ? ', blocked' : ''}`;
  };
  return {
    ...withStoreSteps(simulatedProcess, store, 'order', { count: 'read', countHeld: 'read' }, runContext),
    read: (ref) =>
      callAsStep(
        'read',
        'read',
        ref.key,
        () => store.read(ref),
        () => describeStream(ref),
      ),
    held: (ref, ...rest) =>
      callAsStep(
        'held',
        'read',
        ref.key,
        () => store.held(ref, ...rest),
        ({ length }) => `${length} found`,
      ),
    list: (...args) =>
      callAsStep(
        'list',
        'read',
        'streams',
        () => store.list(...args),
        ({ streams }) => `${streams.length} found`,
      ),
    commit: (ref, ...rest) =>
      callAsStep(
        'commit',
        'write',
        ref.key,
        () => store.commit(ref, ...rest),
        (version) => (version === undefined ? 'rejected: the stream has changed' : describeStream(ref)),
      ),
    // The whole transaction is one step, so a commit inside it has no fault of its own.
    transact: (ref, work) =>
      callAsStep(
        'transact',
        'write',
        ref.key,
        () => store.transact(ref, work),
        () => describeStream(ref),
      ),
  };
}

function sequenceOf(message: Message): Sequence | undefined {
  try {
    return parseDeliveryOptions(message).sequence;
  } catch {
    return undefined;
  }
}
