/** A queue's counters, and their totals across a server's queues. */

export type QueueStats = Readonly<{
  pending: number;
  inFlight: number;
  /** Attempts since the queue was created. */
  dispatched: number;
  succeeded: number;
  /** The number of tasks deleted because they ran out of attempts or time. */
  givenUp: number;
  /**
   * The time of the next dispatch, given by the earliest schedule time or the rate limit, unless a request arrives or
   * ends first. It is undefined if the queue is empty, paused or at its concurrency limit. Advancing the clock to
   * exactly this time skips no dispatch.
   */
  nextDueMs: number | undefined;
}>;

export type CloudTasksStats = QueueStats & Readonly<{ queues: number }>;

export function totalStats(queues: readonly Readonly<{ stats(): QueueStats }>[]): CloudTasksStats {
  const queueStats = queues.map((queue) => queue.stats());
  const sumCounter = (selectCounter: (stats: QueueStats) => number): number =>
    queueStats.reduce((total, stats) => total + selectCounter(stats), 0);
  const dueTimes = queueStats.flatMap(({ nextDueMs }) => nextDueMs ?? []);
  return {
    queues: queues.length,
    pending: sumCounter((stats) => stats.pending),
    inFlight: sumCounter((stats) => stats.inFlight),
    dispatched: sumCounter((stats) => stats.dispatched),
    succeeded: sumCounter((stats) => stats.succeeded),
    givenUp: sumCounter((stats) => stats.givenUp),
    nextDueMs: dueTimes.length > 0 ? Math.min(...dueTimes) : undefined,
  };
}
