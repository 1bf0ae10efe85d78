/** Table tests for `extendBatch`. Each row changes one fact of a stream whose batch would grow to 1,000 messages. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ack } from '#shared/core/outcome.ts';
import { heldAs } from '#shared/fixtures/stream-samples.ts';
import { newDraft, type PlanInput } from '#shared/order/plan/draft.ts';
import { extendBatch, extensionDeadline } from '#shared/order/plan/extend-batch.ts';
import { createHeldMessageCache } from '#shared/order/plan/held-message-cache.ts';
import { delivery } from '#shared/order/stream/mailbox.ts';
import { streamPolicy } from '#shared/order/stream/options.ts';
import { newStreamState, type StreamState } from '#shared/order/stream/stream-state.ts';
import type { HeldMessage } from '#shared/order/stream/stream-store.ts';
import { payloadRef } from '#shared/payload/payload-store.ts';
import { range } from './backlog.ts';
import { bench, messageOf } from './bench.ts';
import { contextFor } from './schedule.ts';

const LAST = 2_000;

type Given = Readonly<{
  input?: Partial<PlanInput>;
  state?: Partial<StreamState>;
  maxAttempts?: number;
  batchSize?: number;
  hasLists?: boolean;
  hasHost?: boolean;
  /** How many held messages the worker has read. */
  read?: number;
  /** Changes the nth held message. */
  change?: (nth: number) => Partial<HeldMessage>;
}>;

/** Returns the size of the batch, or the kind of I/O that it needs first. */
function extend(given: Given): number | string {
  const { maxAttempts = 3, batchSize = 50, hasLists = true, hasHost = true, read = 1_001 } = given;
  const { clock, store } = bench();
  const state = { ...newStreamState(LAST + 1), held: 1_001, ...given.state };
  const messages = range(1, read).map((nth) => ({ ...heldAs(LAST + nth), ...given.change?.(nth) }));
  const view = createHeldMessageCache(state);
  view.addPage({ from: LAST + 1, limit: read }, messages);
  const parts = {
    context: contextFor(clock, 60_000),
    next: async () => ack(),
    clock,
    permit: 'open',
  } as const;
  const host = delivery(
    parts,
    { key: 'k', number: 9_000, hash: '', epoch: undefined },
    messageOf(9_000),
    () => undefined,
  );
  const input: PlanInput = {
    policy: streamPolicy(
      store,
      { clock, retry: { maxAttempts } },
      hasLists ? { lists: { handler: async () => [] } } : {},
    ),
    state,
    view,
    mailbox: [host],
    monotonic: 0,
    extendUntil: 1,
    nowMs: 0,
    isFresh: true,
    progress: undefined,
    running: undefined,
    visit: undefined,
    isStopping: false,
    mayStart: true,
    owner: 'me',
    ...given.input,
  };
  const entries = messages
    .slice(0, batchSize)
    .map((held) => ({ number: held.number, hash: held.hash, held }));
  const result = extendBatch(input, newDraft(input), { entries, host: hasHost ? host : undefined });
  if ('kind' in result) return result.kind;
  assert.deepEqual(
    result.entries.map(({ held }) => held?.number),
    range(LAST + 1, LAST + result.entries.length),
  );
  return result.entries.length;
}

const LATE = { monotonic: 1 };
const payload = payloadRef('owner', Buffer.from('large'));
const ROWS: readonly (readonly [string, Given, number])[] = [
  ['a shared stream holds 1,001', {}, 1_000],
  ['the stream holds only 1,000', { state: { held: 1_000 }, read: 1_000 }, 50],
  ['the cycle allows no extension', { input: { extendUntil: undefined } }, 50],
  ['it was not full', { batchSize: 49 }, 49],
  ['a message has only two attempts', { maxAttempts: 2 }, 50],
  ['it has no host', { hasHost: false }, 50],
  ['the handler does more than forward', { hasLists: false }, 50],
  ['no delivery is waiting', { input: { mailbox: [] } }, 50],
  ['the previous extension is unfinished', { state: { extension: { from: 1_500, to: LAST + 1 } } }, 50],
  ['the previous extension is finished', { state: { extension: { from: 1_500, to: LAST } } }, 1_000],
  ['each has 2,000 bytes', { change: () => ({ message: Buffer.alloc(2_000) }) }, 250],
  ['the 301st is missing', { change: (nth) => (nth > 300 ? heldAs(LAST + nth + 1) : {}) }, 300],
  ['the 301st is in the payload store', { change: (nth) => (nth === 301 ? { payload } : {}) }, 300],
  ['the time for reading ends after 99', { read: 99, input: LATE }, 50],
  ['the time for reading ends after 100', { read: 100, input: LATE }, 100],
];

for (const [condition, given, size] of ROWS)
  test(`P21: a batch has ${size} messages if ${condition}`, () => assert.equal(extend(given), size));

test('an extension reads another page while it has time', () =>
  assert.equal(extend({ read: 100 }), 'readHeld'));

test('an extension reads for a twelfth of the lease, and for at most five seconds', () => {
  assert.deepEqual([extensionDeadline(7, 12_000), extensionDeadline(7, 600_000)], [1_007, 5_007]);
});
