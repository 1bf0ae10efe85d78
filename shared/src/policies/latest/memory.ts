import { type Clock, systemClock } from '../../core/clock.ts';
import { checkOptions, clock as checkClock } from '../../core/options.ts';
import type { LatestRecord, LatestStore } from './store.ts';

type Entry = Readonly<{ record: LatestRecord; revision: string; writtenAt: number }>;

/**
 * Keeps the records of `latest` in this process, for tests and for a single process that may forget them when it
 * exits. Throws ConfigError `INVALID_OPTION`.
 *
 * @example
 * const newest = latest(memoryLatest(), { key: 'body:/id', version: 'body:/version' });
 */
export function memoryLatest(options: Readonly<{ clock?: Clock }> = {}): LatestStore {
  checkOptions<{ clock: Clock }>(options, { clock: checkClock });
  const { clock = systemClock() } = options;
  const entries = new Map<string, Entry>();
  let lastRevision = 0;
  let cleanupSizeThreshold = 0;

  const removeExpired = (): void => {
    for (const [id, { record, writtenAt }] of entries) {
      if (clock.monotonic() - writtenAt >= record.retentionMs) entries.delete(id);
    }
    cleanupSizeThreshold = entries.size * 2;
  };

  return {
    async read(id) {
      const entry = entries.get(id);
      if (entry === undefined) return undefined;
      return { record: entry.record, revision: entry.revision, ageMs: clock.monotonic() - entry.writtenAt };
    },
    async write(id, record, expectedRevision) {
      if (entries.get(id)?.revision !== expectedRevision) return { kind: 'refused' };
      // Microseconds, so that fencing tokens keep growing after a restart.
      lastRevision = Math.max(lastRevision + 1, Math.floor(clock.now() * 1_000));
      const revision = String(lastRevision);
      entries.set(id, { record, revision, writtenAt: clock.monotonic() });
      if (entries.size > cleanupSizeThreshold) removeExpired();
      return { kind: 'written', revision };
    },
    tokenOf: (revision) => revision,
  };
}
