/** Kills all function processes with SIGKILL halfway through the run, and restarts them while publishing continues. */
import type { Clock } from 'pubsub-guarantees';

type Functions = Readonly<{ kill(): Promise<void>; start(): Promise<void> }>;

/** Empty when nothing was killed. */
export type CrashFacts = Readonly<{
  /** The number of messages that were published before the kill. */
  killedAfter?: number;
  /** Milliseconds until the functions served again. */
  backAfterMs?: number;
}>;

export type CrashPlan = Readonly<{
  onPublished(count: number): void;
  /** When the functions came back up, on the monotonic clock. Undefined until the crash is over. */
  readonly servingSinceMs: number | undefined;
  readonly state: 'up' | 'killed' | 'up again';
  readonly facts: CrashFacts;
  /** Resolves when the functions are back up, or immediately if no crash is planned. Rejects if they fail to start. */
  done: Promise<void>;
}>;

/** Kills the functions after `count` messages are published. Does nothing if `count` is 0 or `signal` is aborted. */
export function crashAt(count: number, functions: Functions, clock: Clock, signal: AbortSignal): CrashPlan {
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  let facts: CrashFacts = {};
  let state: CrashPlan['state'] = 'up';
  let servingSinceMs = count === 0 ? clock.monotonic() : undefined;

  const crash = async (published: number): Promise<void> => {
    const start = clock.monotonic();
    state = 'killed';
    await functions.kill();
    await functions.start();
    servingSinceMs = clock.monotonic();
    facts = { killedAfter: published, backAfterMs: servingSinceMs - start };
    state = 'up again';
  };
  const giveUp = (): void => {
    if (state === 'up') resolve();
  };
  if (count === 0 || signal.aborted) resolve();
  signal.addEventListener('abort', giveUp, { once: true });

  return {
    onPublished(published) {
      if (count === 0 || published < count || state !== 'up' || signal.aborted) return;
      crash(published).then(resolve, reject);
    },
    get servingSinceMs() {
      return servingSinceMs;
    },
    get state() {
      return state;
    },
    get facts() {
      return facts;
    },
    done: promise,
  };
}
