/**
 * Detects a stream that keeps moving but falls behind. It acknowledges its held messages, so no backlog alert opens.
 *
 * The sign is a backlog that has reached a new peak in ten different minutes. Its size or age would also report an import
 * that is draining, and ten consecutive minutes would miss a publisher that sends in bursts.
 */
import { STALLED_AFTER_MS } from '../../core/stall.ts';
import type { StreamState } from './stream-state.ts';

export type Position = Pick<StreamState, 'last' | 'held'>;
type Sample = Readonly<{ last: number; atMs: number }>;

const SAMPLE_INTERVAL_MS = 60_000;
const MIN_RISES = 10;
/** A smaller count can keep rising by chance. */
const MIN_HELD = 1_000;

export class BacklogTrend {
  #backlog: Readonly<{ first: Sample; latest: Sample; peak: number; rises: number }> | undefined;

  /** Returns true, at most once a minute, at a new peak that needs over ten minutes to drain. `atMs` is monotonic. */
  record({ last, held }: Position, atMs: number): boolean {
    if (held <= MIN_HELD) {
      this.#backlog = undefined;
      return false;
    }
    const backlog = this.#backlog;
    const intervalMs = atMs - (backlog?.latest.atMs ?? -Infinity);
    if (intervalMs < SAMPLE_INTERVAL_MS) return false;
    const latest = { last, atMs };
    // A stream that has stopped has its own alerts. After a long interval, another process may have drained the backlog.
    if (backlog === undefined || last <= backlog.latest.last || intervalMs > STALLED_AFTER_MS) {
      this.#backlog = { first: latest, latest, peak: held, rises: 0 };
      return false;
    }
    const { first, peak } = backlog;
    const rises = backlog.rises + (held > peak ? 1 : 0);
    this.#backlog = { first, latest, peak: Math.max(peak, held), rises };
    const drainMs = (held * (atMs - first.atMs)) / (last - first.last);
    return held > peak && rises >= MIN_RISES && drainMs > STALLED_AFTER_MS;
  }
}
