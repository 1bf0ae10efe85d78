/** The counts that the overview shows for one function or subscriber. A failed read hides no other count. */
import type { SeriesName } from '../core/cloud.ts';
import type { DescribedFunction } from '../core/description.ts';
import type { Desk } from '../core/desk.ts';
import { judgeThresholds, presentValue, rounded } from '../core/traffic.ts';
import { countOpen } from '../dead-letters/lists.ts';
import { oldestPendingMs } from './outbox.ts';

/** Undefined if the count does not apply to the consumer. */
export type Count = number | `${number}+` | 'unknown' | undefined;

export type Counts = Awaited<ReturnType<typeof readCounts>>;

/** Late schedules are counted by listing them, which costs one read each. */
const MAX_LATE = 20;
const LATE_MS = 60_000;

export async function readCounts(desk: Desk, described: DescribedFunction) {
  const { consumer, source, returnSubscription, streams, delays, hasOutbox } = described;
  const stores = desk.storesOf(described);
  const hasLedger = delays !== undefined && delays.ledger !== 'off';
  const count = async (applies: unknown, read: () => Promise<Count>): Promise<Count> =>
    applies ? read().catch(() => 'unknown') : undefined;
  const readMetric = async (series: SeriesName): Promise<Count> => {
    const value = await presentValue(desk, described, series);
    return value === undefined ? 'unknown' : rounded(value);
  };
  /** Retries and delayed messages arrive through the return subscription, which may have no recent sample. */
  const countBacklog = async (): Promise<Count> => {
    const [own, returned = 0] = await Promise.all([
      readMetric('backlog'),
      returnSubscription === undefined
        ? 0
        : presentValue(desk, { ...described, source: returnSubscription }, 'backlog').catch(() => 0),
    ]);
    return typeof own === 'number' ? rounded(own + returned) : own;
  };
  const countLate = async (): Promise<Count> => {
    const beforeMs = desk.clock.now() - LATE_MS;
    const { items, next } = await stores.ledger.list({
      consumer,
      source,
      prefix: '',
      beforeMs,
      limit: MAX_LATE,
    });
    return next === undefined ? items.length : `${items.length}+`;
  };
  // The checks read the same queues, so this adds no call.
  const countTasks = async (): Promise<Count> => {
    const queues = await Promise.all((delays?.queues ?? []).map((name) => desk.cloud.read('queue', name)));
    const counts = queues.flatMap((queue) => queue?.stats?.tasksCount ?? []);
    return counts.length === 0 ? undefined : counts.reduce((sum, each) => sum + each);
  };
  const [
    thresholds,
    backlog,
    oldestSeconds,
    latenessSeconds,
    deadLetters,
    blockedStreams,
    waitingStreams,
    pendingSchedules,
    lateSchedules,
    outboxSeconds,
    queuedTasks,
  ] = await Promise.all([
    judgeThresholds(desk, described),
    count(true, countBacklog),
    count(true, () => readMetric('oldest')),
    count(delays, () => readMetric('lateness')),
    count(true, () => countOpen(desk.records, consumer)),
    count(streams, () => stores.streams.count(consumer, 'blocked')),
    count(streams, () => stores.streams.count(consumer, 'waiting')),
    count(hasLedger, () => stores.ledger.pending(consumer)),
    count(hasLedger, countLate),
    count(hasOutbox, async () => rounded((await oldestPendingMs(stores.outbox)) / 1_000)),
    count(delays, countTasks),
  ]);
  return {
    consumer,
    crossed: thresholds.filter(({ state }) => state === 'crossed').map(({ text }) => text),
    backlog,
    oldestSeconds,
    latenessSeconds,
    deadLetters,
    blockedStreams,
    waitingStreams,
    pendingSchedules,
    lateSchedules,
    outboxSeconds,
    queuedTasks,
  };
}

/** `1 stream is`, `1,200 streams are`. Undefined for zero and for a count that is unknown or does not apply. */
export function countText(count: Count, one: string, many = one): string | undefined {
  if (count === undefined || count === 0 || count === 'unknown') return undefined;
  return `${count.toLocaleString('en')} ${count === 1 ? one : many}`;
}
