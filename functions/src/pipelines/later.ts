/** The middleware that creates tasks in `delay`, `pipeline` and `saga`, and its sweeps. */
import type { Middleware } from 'pubsub-guarantees/internal';
import { delay, retryLater } from 'pubsub-guarantees/delay';
import { sweepSchedules } from 'pubsub-guarantees/schedules';
import type { Ports } from '../clients.ts';
import type { Config } from '../config.ts';
import type { Sweeps } from '../sweeping.ts';
import { needed } from './needed.ts';
import { payloadSweep } from './sweeps.ts';

export function later(config: Config, ports: Ports): Middleware {
  const { topic, ledger: ledgerFor } = needed(config.delay, 'delay settings');
  return delay(needed(ports.tasks, 'task queue'), {
    clock: ports.clock,
    topic,
    ...(ports.payloads !== undefined && { payloads: ports.payloads }),
    ...(ports.ledger !== undefined && ledgerFor !== 'off' && { ledger: ports.ledger, ledgerFor }),
  });
}

/** Long enough for competing commits, and shorter than the 10-second minimum backoff of a deployed subscription. */
const CONTENTION_PAUSE = '5s';

/**
 * For functions whose delayed messages return to them. If another delivery is processing a message, it returns after
 * one lease instead of using up its delivery attempts.
 */
export function retryLaterStage(config: Config, ports: Ports): Middleware {
  const { topic } = needed(config.delay, 'delay settings');
  const { lease } = needed(config.dedup, 'deduplication settings');
  return retryLater(needed(ports.tasks, 'task queue'), {
    clock: ports.clock,
    topic,
    inProgress: lease,
    contention: CONTENTION_PAUSE,
    ...(ports.payloads !== undefined && { payloads: ports.payloads }),
  });
}

export function laterSweeps({ ledger, payloads, tasks, clock }: Ports): Sweeps {
  return {
    ...(ledger !== undefined && {
      schedules: sweepSchedules(ledger, needed(tasks, 'task queue'), { clock }),
    }),
    ...payloadSweep({ payloads }),
  };
}
