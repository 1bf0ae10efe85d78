/** How the republisher divides the time between SIGTERM and SIGKILL: 2 s on App Engine, and 10 s on Cloud Run. */
import type { Config } from './config.ts';

export type ShutdownLimits = Readonly<{
  /** How long publishes in flight may continue. */
  finishMs: number;
  /** The time after that to record aborted tasks in the ledger and to respond. */
  respondMs: number;
}>;

export function shutdownLimits({ callers }: Pick<Config, 'callers'>): ShutdownLimits {
  const isOnAppEngine = callers.appEngine !== false;
  return isOnAppEngine ? { finishMs: 1_000, respondMs: 800 } : { finishMs: 6_000, respondMs: 2_000 };
}
