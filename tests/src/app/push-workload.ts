/** The messages for push-program.ts, and the check of their effects. */
import assert from 'node:assert/strict';
import { type App, defineSaga } from 'pubsub-guarantees/app';

export type Body = Readonly<{
  id: string;
  failsOnce?: boolean;
  dueMs?: number;
  key?: string;
  number?: number;
}>;
export type Effect = Body & Readonly<{ atMs: number; pid: number }>;

export const SUBSCRIBERS = `subscribers:
  once: { topic: once, once: true }
  later: { topic: later, later: true, once: true }
  ordered: { topic: ordered, inOrder: true }
  debounced: { topic: debounced, debounce: { key: body:/key, wait: 1801s, maxWait: 2h } }
  batched: { topic: batched, once: true }
  inbox: { topic: inbox, inbox: true, later: true }
  receipts: { topic: receipts, once: true }
  place-order: { topic: place-order, later: true }
  stock: { topic: stock }
  payments: { topic: payments }
`;

export const SERVICE = `services:
  worker:
    command: node push-program.ts
    subscribers: [once, later, ordered, debounced, batched, inbox, receipts, place-order, stock, payments]
`;

export const ORDER_SAGA = defineSaga<{ id: string; isDeclined: boolean }>('place-order', { version: 1 })
  .compensable('reserve', { topic: 'stock', do: ({ id }) => id, undo: ({ id }) => id, maxAttempts: 100 })
  .pivot('charge', { topic: 'payments', do: ({ isDeclined }) => isDeclined, maxAttempts: 100 });

export type Workload = Readonly<{
  /** How many distinct messages there are, without their duplicates. */
  messageCount: number;
  effectIds: readonly string[];
  rowIds: readonly string[];
}>;

const STREAM_LENGTH = 10;
const BURST_LENGTH = 5;

export type WorkloadOptions = Readonly<{
  /** Keeps the IDs of several workloads apart. */
  name: string;
  /** Each unit has 56 distinct messages. */
  units: number;
  nowMs: number;
  hasFailures?: boolean;
  /** Publishes only duplicates of an earlier call. It omits the bursts, which have no identity. */
  isRepeat?: boolean;
}>;

export async function publishWorkload(app: App, options: WorkloadOptions): Promise<Workload> {
  const { name, units, nowMs, hasFailures = false, isRepeat = false } = options;
  const effectIds: string[] = [];
  const rowIds: string[] = [];
  const bodies = (kind: string, count: number): Body[] =>
    Array.from({ length: count }, (_, index) => ({
      id: `${kind}-${name}-${index}`,
      failsOnce: hasFailures && index % 17 === 3,
    }));
  const publishTwice = (topic: string, body: Body, attributes: object = {}): Promise<unknown> =>
    Promise.all([1, 2].map(() => app.publish(topic, body, { dedupId: body.id, ...attributes })));
  const calls: Promise<unknown>[] = [];
  for (const topic of ['once', 'batched']) {
    for (const body of bodies(topic, 10 * units)) {
      // A batch that throws runs its other messages again.
      calls.push(publishTwice(topic, { ...body, failsOnce: topic === 'once' && body.failsOnce === true }));
      effectIds.push(body.id);
    }
  }
  for (const [index, body] of bodies('later', 10 * units).entries()) {
    // One second after a step of the clock, so that an early delivery falls into the step before.
    const dueMs = nowMs + (20 + (index % 3) * 5) * 60_000 + 1_000;
    calls.push(publishTwice('later', { ...body, dueMs }, { deliverAt: new Date(dueMs) }));
    effectIds.push(body.id);
  }
  for (const [index, body] of bodies('ordered', STREAM_LENGTH * units).entries()) {
    const key = `${name}-${Math.floor(index / STREAM_LENGTH)}`;
    // Seven is coprime with the length, so this visits every number in a shuffled order.
    const number = 1 + (((index + 1) * 7) % STREAM_LENGTH);
    calls.push(publishTwice('ordered', { ...body, key, number }, { sequenceKey: key, sequence: number }));
    effectIds.push(body.id);
  }
  for (const body of bodies('inbox', 10 * units)) {
    calls.push(publishTwice('inbox', body));
    rowIds.push(body.id);
    effectIds.push(`receipt-${body.id}`);
  }
  for (const [index, { id }] of bodies('saga', units).entries()) {
    const isDeclined = index % 2 === 1;
    calls.push(app.saga(ORDER_SAGA).start(id, { id, isDeclined }));
    rowIds.push(`reserve-${id}`, ...(isDeclined ? [`release-${id}`] : []));
  }
  for (let number = 1; number <= BURST_LENGTH && !isRepeat; number += 1) {
    const round = bodies(`debounced${number}`, units);
    const dueMs = nowMs + 1_801_000;
    await Promise.all(
      round.map((body, key) => app.publish('debounced', { ...body, dueMs, key: `${name}-${key}` })),
    );
    if (number === BURST_LENGTH) effectIds.push(...round.map(({ id }) => id));
  }
  await Promise.all(calls);
  return { messageCount: 56 * units, effectIds, rowIds };
}

/**
 * Asserts that no effect is missing, unexpected, early or out of order. An effect may be repeated only if the process
 * that caused it was interrupted. Returns the number of repeats.
 */
export function checkEffects(
  effects: readonly Effect[],
  expectedIds: readonly string[],
  interruptedPids: ReadonlySet<unknown>,
): number {
  const lastRunById = new Map<string, Effect>();
  const highestNumberByKey = new Map<string | undefined, number>();
  for (const effect of effects) {
    const { id, key, number, dueMs = 0, atMs } = effect;
    const lastRun = lastRunById.get(id);
    assert.ok(lastRun === undefined || interruptedPids.has(lastRun.pid), `${id} ran twice without a crash`);
    assert.ok(atMs >= dueMs, `${id} ran ${dueMs - atMs} ms early`);
    lastRunById.set(id, effect);
    if (number === undefined || lastRun !== undefined) continue;
    assert.equal(number, (highestNumberByKey.get(key) ?? 0) + 1, `${id} ran out of order`);
    highestNumberByKey.set(key, number);
  }
  assert.deepEqual([...lastRunById.keys()].toSorted(), expectedIds.toSorted());
  return effects.length - lastRunById.size;
}
