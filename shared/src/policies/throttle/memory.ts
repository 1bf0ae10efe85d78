import { type Clock, systemClock } from '../../core/clock.ts';
import { checkOptions, clock as checkClock } from '../../core/options.ts';
import { decideStarts, RECORD_RETENTION_MS, type ThrottleRecord } from './rule.ts';
import type { ThrottleStore } from './store.ts';

/**
 * Keeps the records of `throttle` in this process, for tests and for a subscriber that runs as a single process.
 * Throws ConfigError `INVALID_OPTION`.
 *
 * @example
 * const limited = throttle(memoryThrottle(), { limit: 10, per: '1s' });
 */
export function memoryThrottle(options: Readonly<{ clock?: Clock }> = {}): ThrottleStore {
  checkOptions<{ clock: Clock }>(options, { clock: checkClock });
  const { clock = systemClock() } = options;
  const records = new Map<string, ThrottleRecord>();
  let cleanupSizeThreshold = 0;

  const removeExpired = (nowMs: number): void => {
    for (const [id, { lineMs }] of records) if (lineMs + RECORD_RETENTION_MS <= nowMs) records.delete(id);
    cleanupSizeThreshold = records.size * 2;
  };

  return {
    async take(id, rate, requests) {
      const nowMs = clock.now();
      const { record, grants } = decideStarts(records.get(id), nowMs, rate, requests);
      if (record !== undefined) records.set(id, record);
      if (records.size > cleanupSizeThreshold) removeExpired(nowMs);
      return { grants, nowMs };
    },
    read: async (id) => ({ record: records.get(id), nowMs: clock.now() }),
  };
}
