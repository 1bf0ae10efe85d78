/**
 * A model of Pub/Sub's push backoff, which pauses a whole subscription after a nack.
 *
 * Google documents two examples but no formula (https://cloud.google.com/pubsub/docs/push#push_backoff). With one nack
 * per second, a message is delivered about every 500 ms. With five nacks per second, a message is delivered every 30 to
 * 60 s. This model matches both examples: each further nack within a second triples the pause.
 */
import type { Cancel, Clock } from '../../time/clock.ts';

const NACK_WINDOW_MS = 1_000;
const FIRST_PAUSE_MS = 500;
const MAX_PAUSE_MS = 60_000;
/** With this many nacks within `NACK_WINDOW_MS`, the pause reaches `MAX_PAUSE_MS`. */
const MAX_COUNTED_NACKS = 6;

export type PushBackoff = Readonly<{ recordNack(): void; isPaused(): boolean; cancel(): void }>;

/** `resume` is called when a pause ends. */
export function createPushBackoff(clock: Clock, resume: () => void): PushBackoff {
  let nackTimes: readonly number[] = [];
  let activePause: Readonly<{ endMs: number; cancel: Cancel }> | undefined;
  return {
    recordNack() {
      const now = clock.now();
      nackTimes = [...nackTimes.filter((time) => time > now - NACK_WINDOW_MS), now].slice(-MAX_COUNTED_NACKS);
      const pauseMs = Math.min(FIRST_PAUSE_MS * 3 ** (nackTimes.length - 1), MAX_PAUSE_MS);
      if (activePause !== undefined && activePause.endMs >= now + pauseMs) return;
      activePause?.cancel();
      const cancel = clock.after(pauseMs, () => {
        activePause = undefined;
        resume();
      });
      activePause = { endMs: now + pauseMs, cancel };
    },
    isPaused: () => activePause !== undefined,
    cancel() {
      activePause?.cancel();
      activePause = undefined;
    },
  };
}
