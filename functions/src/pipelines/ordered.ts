/** The ordering middleware of `fifo` and `pipeline`. A delivery, a wake-up or the sweep runs held messages. */
import { deadLettering } from 'pubsub-guarantees/dead-letters';
import type { Middleware } from 'pubsub-guarantees/internal';
import { orderedDelivery } from 'pubsub-guarantees/order';
import type { Ports } from '../clients.ts';
import type { Config } from '../config.ts';
import { forwarding, type Stages } from './forwarding.ts';
import { needed } from './needed.ts';
import type { Pipeline } from './pipeline.ts';
import { payloadSweep } from './sweeps.ts';

/** `stages` is the function's other middleware. `prepare` wraps each handler that a stream runs. */
export function ordered(
  config: Config,
  ports: Ports,
  stages: Omit<Stages, 'inOrder'>,
  prepare: Middleware = (handler) => handler,
): Pipeline {
  const { gap, start, lease, maxAttempts, onPoison, onGap, onUnknownStale, scope, fastHold } = config.order;
  const streams = orderedDelivery(needed(ports.streams, 'stream store'), {
    clock: ports.clock,
    streamScope: scope,
    lease,
    start: start === 'counter' ? needed(ports.counters, 'counter store') : start,
    retry: { maxAttempts: maxAttempts },
    onPoison,
    onGap,
    gap: { timeout: gap.timeout, ...(ports.outbox !== undefined && { repair: ports.outbox.repair }) },
    onUnknownStale,
    fastHold,
    deadLetters: deadLettering(ports.publisher, config.deadLetterTopic),
    ...(ports.wakes !== undefined && { wake: ports.wakes.wake }),
    ...(ports.payloads !== undefined && { payloads: ports.payloads }),
  });
  const handler = forwarding(config, ports, {
    ...stages,
    inOrder: (next) => streams.middleware(prepare(next)),
  });
  return {
    handler,
    sweeps: { order: streams.sweep(prepare(handler.inner)), ...payloadSweep(ports) },
    wake: streams.wake(prepare(handler.inner)),
    stop: streams.stop,
  };
}
