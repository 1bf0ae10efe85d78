/** Sends a backlog through the proxy to an endpoint with few workers, on virtual time. */
import { sleep } from '#shared/core/clock.ts';
import { deployProxy } from './proxy.ts';

type Backlog = Omit<Parameters<typeof deployProxy>[0], 'respond'> &
  Readonly<{
    count: number;
    workers: number;
    workMs: number;
    timeoutS?: number;
    /** The number of ordered streams that share the messages. */
    streams?: number;
    /** The endpoint returns 429 after this time in its queue. By default, it even runs calls that have timed out. */
    maxQueuedMs?: number;
    maxMinutes: number;
  }>;

const CLOUD_RUN_SLOTS = 80;

export async function drainToSmallEndpoint(backlog: Backlog) {
  const {
    count,
    workers,
    workMs,
    timeoutS = 310,
    streams,
    maxQueuedMs = Infinity,
    maxMinutes,
    ...rest
  } = backlog;
  const freeAtMs: number[] = Array.from({ length: workers }, () => 0);
  const totals = { runs: 0, timeouts: 0 };
  const { clock, publish, calls, accepted, seen } = deployProxy({
    slots: CLOUD_RUN_SLOTS,
    ...rest,
    env: { HANDLER_TIMEOUT: `${timeoutS}s`, ...rest.env },
    async respond({ atMs }) {
      const earliestMs = Math.min(...freeAtMs);
      if (earliestMs - atMs > maxQueuedMs) return sleep(clock, maxQueuedMs).then(() => 429);
      const endMs = Math.max(atMs, earliestMs) + workMs;
      freeAtMs[freeAtMs.indexOf(earliestMs)] = endMs;
      totals.runs += 1;
      if (endMs - atMs <= timeoutS * 1_000) return sleep(clock, endMs - atMs).then(() => 204);
      totals.timeouts += 1;
      return 'timeout';
    },
  });
  for (let index = 0; index < count; index += 1) {
    const position = streams && {
      sequenceKey: `${index % streams}`,
      sequence: `${Math.floor(index / streams) + 1}`,
    };
    publish(`${index}`, position || {});
  }
  let minutes = 0;
  for (; minutes < maxMinutes && accepted.length + seen.deadLetters < count; minutes += 1)
    await clock.advance(60_000);
  const arrivals = accepted.map(({ text }) => Number(text));
  return {
    ...totals,
    minutes,
    calls: calls.map(({ text, atMs }) => `${text} at ${atMs}`),
    faults: {
      missing: count - new Set(arrivals).size,
      deadLetters: seen.deadLetters,
      outOfOrder: arrivals.filter(
        (index, position) => streams && arrivals.indexOf(index - streams) > position,
      ).length,
    },
  };
}
