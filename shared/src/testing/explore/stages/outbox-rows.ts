/** The outbox rows and relay that the inbox, outbox, jobs and saga stages share. */
import { ATTRIBUTE } from '../../../core/attributes.ts';
import { type MemoryRow, memoryTable, type Network, type Table } from '../../../outbox/memory/table.ts';
import { outgoingOf } from '../../../outbox/rows.ts';
import { currentProcess } from '../machine.ts';
import { type RunContext, type BackgroundPass, storeCall } from '../stage.ts';

export type SweepingRelay = Readonly<{ sweep(context: Readonly<{ signal: AbortSignal }>): Promise<unknown> }>;

export const hasPendingRows = (table: Table): boolean =>
  table.rows().some(({ state }) => state === 'pending');

/**
 * Runs the relay once a minute. It skips a pass if no row is pending, because faults in that pass would test nothing.
 */
export const relayPass = (relay: SweepingRelay, table: Table): BackgroundPass => ({
  name: 'relay',
  everyMs: 60_000,
  run: async () => hasPendingRows(table) && relay.sweep({ signal: new AbortController().signal }),
});

const READ_REQUESTS: ReadonlySet<string> = new Set(
  'get first look behind stream after counter bound pending blocked listFailures'.split(' '),
);

/** Turns each request to an in-memory store into a step of the calling process. */
export const outboxNetwork =
  (runContext: RunContext, prefix: string): Network =>
  (request, send) => {
    const name = `${prefix}/${request.replaceAll(' ', '-')}`;
    return storeCall(currentProcess(), name, READ_REQUESTS.has(request) ? 'read' : 'write', runContext, send);
  };

/**
 * Creates the outbox table of a run. Each row is attributed to the message whose delivery committed it, regardless of
 * which process publishes it.
 */
export function tableWithRowOwners({ world, observed }: RunContext): Table {
  const table = memoryTable();
  return {
    ...table,
    put(name, value) {
      const message = world.current()?.message;
      const isNewRow = name.startsWith('row/') && table.get(name) === undefined;
      if (isNewRow && message !== undefined) {
        const { row } = value as MemoryRow;
        observed.owns(outgoingOf(row).attributes[ATTRIBUTE.dedupId] ?? row.id, message);
      }
      return table.put(name, value);
    },
  };
}
