/** Passes consecutive numbers of a batch to the list handler of `fifo` or `pipeline`. */
import { deadlineSignal } from '../../async/deadline-signal.ts';
import { setState, type DeliveryState } from '../../core/delivery-state.ts';
import { leaseLost } from '../../core/errors.ts';
import type { ListForwarding } from '../../core/list-handler.ts';
import { type Message, messageBytes } from '../../core/message.ts';
import { ack, type Outcome } from '../../core/outcome.ts';
import { decodeMessage } from '../../core/stored-message.ts';
import { MAX_REQUEST_BYTES } from '../../publish/publisher.ts';
import { heldSpan, observeList } from '../../telemetry/stages.ts';
import type { Delivery, Visit } from '../stream/mailbox.ts';
import type { StreamPolicy } from '../stream/options.ts';
import { reserveMemory, withMemoryScope } from '../stream/stored-form.ts';
import { MAX_BATCH_SIZE } from '../stream/stream-state.ts';
import { type BatchEntry, headerOf, sourceOf } from './entry.ts';
import { type Lease, type RunResult, runUnderLease } from './run-under-lease.ts';

type ListedEntry = Readonly<{ entry: BatchEntry; host: Delivery | Visit; message: Message }>;

/** Returns the entries from `start` on that fit one request. `hostOf` returns undefined if an entry may not start. */
export function chooseList(
  { excludes }: ListForwarding,
  entries: readonly BatchEntry[],
  start: number,
  hostOf: (entry: BatchEntry) => Delivery | Visit | undefined,
): readonly ListedEntry[] {
  const list: ListedEntry[] = [];
  let bytes = 0;
  for (const entry of entries.slice(start, start + MAX_BATCH_SIZE)) {
    bytes += entry.held === undefined ? messageBytes(entry.delivery.message) : entry.held.message.length;
    const host = bytes <= MAX_REQUEST_BYTES && hostOf(entry);
    const message = host && readableMessageOf(entry);
    if (!message || excludes?.(message, host.context.now())) break;
    list.push({ entry, host, message });
  }
  return list;
}

/** A payload's download would delay the entries before it, and an unreadable message must fail by itself. */
function readableMessageOf({ delivery, held }: BatchEntry): Message | undefined {
  if (held === undefined) return delivery.message;
  try {
    return held.payload === undefined ? decodeMessage(held.message) : undefined;
  } catch {
    return undefined;
  }
}

/** Returns the results of the list's first entries. The first entry's host sets the deadline. Never rejects. */
export async function runList(
  ports: Pick<StreamPolicy, 'clock' | 'memoryLimit'>,
  { handler }: ListForwarding,
  lease: Lease,
  lostSignal: AbortSignal,
  list: readonly ListedEntry[],
  state: DeliveryState,
): Promise<readonly RunResult[]> {
  const [{ entry: firstEntry, host: firstHost }] = list as [ListedEntry];
  let outcomes: readonly Outcome[] = [];
  const run = (): Promise<RunResult> =>
    runUnderLease(
      ports.clock,
      lease,
      lostSignal,
      sourceOf(firstEntry),
      firstHost.context,
      async (context) => {
        for (const { entry } of list) if (entry.held !== undefined) reserveMemory(ports, entry.held);
        // A suspended machine fires no timer, so the signal must compare the clocks before the publish.
        const expiredError = (): Error => leaseLost("The stream's lease expired before the publish.");
        const { signal, close } = deadlineSignal(
          ports.clock,
          context.signal,
          context.deadline,
          expiredError,
          lease.isOver,
        );
        const listedMessages = list.map(({ entry, host, message }) => ({
          message,
          context: setState({ ...context, signal, source: sourceOf(entry), log: host.context.log }, state),
          within: host.within,
          isHeld: entry.held !== undefined,
        }));
        outcomes = await observeList(
          listedMessages,
          ({ message, isHeld }) => (isHeld ? heldSpan(message) : undefined),
          handler,
        ).finally(close);
        return ack();
      },
    );
  const result = await firstHost.within(() => withMemoryScope(ports, run));
  if (result.kind === 'hung') return [result];
  // If the list has thrown, it has no outcomes. The ordinary handler then decides, for example about an invalid ID.
  return list.slice(0, outcomes.length).map(({ entry, message }, index) => ({
    ...result,
    outcome: outcomes[index] as Outcome,
    heldMessage: entry.held && headerOf(message),
  }));
}
