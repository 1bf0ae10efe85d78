/** The relay's metrics. None of them contains a key or a row ID. */
import { ATTR, count, gauge, record } from '../telemetry/instruments.ts';
import { errorType } from '../telemetry/spans.ts';

/** Records a publish that happened `lagMs` after its commit. A duplicate publish counts again. */
export function recordPublished(lagMs: number): void {
  count('outboxPublished', {});
  record('outboxLag', lagMs, {});
}

export function recordFailure(error: unknown): void {
  count('outboxFailures', { [ATTR.reason]: errorType(error) });
}

/** Records the gauges of a complete pass. */
export function recordPass(blockedStreamCount: number, oldestPendingAgeMs: number): void {
  gauge('blockedOutboxStreams', blockedStreamCount, {});
  gauge('oldestPending', oldestPendingAgeMs / 1_000, {});
}
