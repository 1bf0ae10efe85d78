/**
 * Tracks store outages as one worker sees them, to decide when it may treat an expired lease as a crash.
 *
 * No worker can renew a lease during an outage. Afterwards every worker needs time to reconnect and settle its jobs, so
 * leases are judged only after a grace period. The grace period is proportional to the outage, as the workers' backoff is.
 */
import type { Clock } from '../core/clock.ts';

const GRACE_TO_OUTAGE_RATIO = 3;
const MAX_GRACE_MS = 30_000;
/** Other workers may have shorter leases than this one, so an outage of this length always gets a grace period. */
const MAX_IGNORED_OUTAGE_MS = 5_000;

/** All times are on the monotonic clock. */
export class OutageTracker {
  readonly #clock: Clock;
  readonly #ignoredOutageMs: number;
  #respondedAtMs = -Infinity;
  #downSinceMs: number | undefined;
  #graceUntilMs = -Infinity;

  constructor(clock: Clock, shortestLeaseMs: number) {
    this.#clock = clock;
    this.#ignoredOutageMs = Math.min(shortestLeaseMs / 3, MAX_IGNORED_OUTAGE_MS);
  }

  recordFailure(sentMs: number): void {
    this.#downSinceMs ??= Math.max(sentMs, this.#respondedAtMs);
  }

  recordResponse(): void {
    const nowMs = this.#clock.monotonic();
    const outageMs = nowMs - (this.#downSinceMs ?? nowMs);
    if (outageMs >= this.#ignoredOutageMs) {
      const graceMs = Math.min(outageMs * GRACE_TO_OUTAGE_RATIO, MAX_GRACE_MS);
      this.#graceUntilMs = Math.max(this.#graceUntilMs, nowMs + graceMs);
    }
    this.#downSinceMs = undefined;
    this.#respondedAtMs = nowMs;
  }

  mayJudgeLeases(): boolean {
    return this.#downSinceMs === undefined && this.#clock.monotonic() >= this.#graceUntilMs;
  }
}
