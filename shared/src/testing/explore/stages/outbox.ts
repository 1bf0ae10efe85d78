/**
 * The `outbox` stage. The handler writes data and outbox messages in one transaction. The process publishes the
 * messages after the commit, and a relay runs every minute.
 */
import { ATTRIBUTE } from '../../../core/attributes.ts';
import type { Clock } from '../../../core/clock.ts';
import type { Context } from '../../../core/handler.ts';
import { silent } from '../../../core/log.ts';
import { callable } from '../../../core/options.ts';
import {
  type MemoryOutbox,
  type MemoryOutboxTransaction,
  memoryOutbox,
} from '../../../outbox/memory/index.ts';
import { type Outbox, outbox } from '../../../outbox/outbox.ts';
import { relay } from '../../../outbox/relay.ts';
import type { Publisher } from '../../../publish/publisher.ts';
import type { Stage } from '../stage.ts';
import { BUILT_IN_INVARIANTS } from '../world.ts';
import { type PlainMessage, plainService } from './plain.ts';
import {
  hasPendingRows,
  outboxNetwork,
  tableWithRowOwners,
  relayPass,
  type SweepingRelay,
} from './outbox-rows.ts';

/** The context of a handler that `explore` runs with an outbox. */
export type OutboxContext = Context &
  Readonly<{
    /** Runs a transaction with `get` and `set`, like Firestore's `runTransaction`. */
    transact: MemoryOutbox['transact'];
    /** The outbox. Its `afterCommit` publishes from this process. */
    outbox: Outbox<MemoryOutboxTransaction>;
  }>;

/** Handles one request. Resolving acknowledges the request. */
export type OutboxHandler = (call: PlainMessage, context: OutboxContext) => Promise<unknown>;

export const outboxStage = (): Stage<OutboxHandler> =>
  createOutboxStage(({ store, publisher, clock, newId }) => {
    const outboxRelay = relay(store, publisher, { clock, log: silent, newId });
    return {
      sweep: outboxRelay.sweep,
      given: { transact: store.transact, outbox: outbox(store, { relay: outboxRelay, clock, newId }) },
    };
  });

type OutboxProcessParts = Readonly<{
  store: MemoryOutbox;
  publisher: Publisher;
  clock: Clock;
  newId(): string;
}>;

/** The key prefix under which `memoryOutbox` stores the user's documents. */
const USER_DOCUMENT_PREFIX = 'own/';

/**
 * `open` creates a process's relay and the extra fields of its handler's context. The kit's own tests pass a mutant.
 */
export const createOutboxStage = <Given extends object>(
  open: (parts: OutboxProcessParts) => SweepingRelay & Readonly<{ given: Given }>,
): Stage<(call: PlainMessage, context: Context & Given) => Promise<unknown>> => ({
  hasDocuments: true,
  open(runContext) {
    const table = tableWithRowOwners(runContext);
    for (const [id, value] of Object.entries(runContext.documents))
      table.put(`${USER_DOCUMENT_PREFIX}${id}`, value);
    return {
      start(simulatedProcess, publisher, handler) {
        callable('The return value of handler', handler);
        const { clock, newId } = simulatedProcess;
        const store = memoryOutbox({ clock, table, network: outboxNetwork(runContext, 'outbox'), shards: 1 });
        const processOutbox = open({ store, publisher, clock, newId });
        return {
          ...plainService(runContext, simulatedProcess, (message, context) =>
            handler(message, { ...context, ...processOutbox.given }),
          ),
          passes: [relayPass(processOutbox, table)],
        };
      },
      hasWork: () => hasPendingRows(table),
      documents: () =>
        Object.fromEntries(
          table
            .named(USER_DOCUMENT_PREFIX)
            .map(({ name, value }) => [name.slice(USER_DOCUMENT_PREFIX.length), value]),
        ),
      check() {
        const nextNumberByStream = new Map<string, number>();
        for (const { topic, attributes } of runContext.observed.published) {
          const sequenceNumber = Number(attributes[ATTRIBUTE.sequence]);
          if (Number.isNaN(sequenceNumber)) continue;
          const streamName = `${attributes[ATTRIBUTE.sequenceKey]} of ${topic}`;
          const expectedNumber = nextNumberByStream.get(streamName) ?? 1;
          if (sequenceNumber > expectedNumber)
            runContext.world.broke(
              BUILT_IN_INVARIANTS.order,
              `Sequence number ${sequenceNumber} of ${streamName} was published before ${expectedNumber}.`,
            );
          nextNumberByStream.set(streamName, Math.max(expectedNumber, sequenceNumber + 1));
        }
      },
    };
  },
});
