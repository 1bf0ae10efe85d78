/** The stages that create tasks, of `delay`, `pipeline` and `saga`, with the sweeps that they need. */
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

/** Below the shortest backoff of a subscription that the modules make (10 s), and long enough for others' commits. */
const CONTENTION_PAUSE = '5s';

/**
 * Only where delayed messages come back through the function's own source. It is outside all stages that claim or hold a
 * message: a message that another delivery is processing comes back by itself after a lease, instead of being refused
 * until it is a dead letter.
 */
export function retryLaterStage(config: Config, ports: Ports): Middleware {
  const { topic } = needed(config.delay, 'delay settings');
  const { lease } = needed(config.dedup, 'de-duplication settings');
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
