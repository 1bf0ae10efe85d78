/**
 * The other ports of a simulated consumer: a dead-letter topic, an outbox with the messages that were never published,
 * and a payload store. Their requests fail in the same ways as store requests.
 */
import { TransientError } from '#shared/core/errors.ts';
import type { Middleware } from '#shared/core/handler.ts';
import type { GapRepair } from '#shared/order/stream/gap-repair.ts';
import { retry } from '#shared/core/outcome.ts';
import type { PayloadStore } from '#shared/payload/payload-store.ts';
import { through } from '#shared/fixtures/simulated-port.ts';
import type { Call } from './faulty-store.ts';
import type { Sent, Traffic } from './traffic.ts';

export const deadLetterPublisher =
  (deadLettered: Set<string>, call: Call): Middleware =>
  (next) =>
  async (message, context) => {
    const outcome = await next(message, context);
    if (outcome.kind !== 'deadLetter' || outcome.published) return outcome;
    try {
      await call('dead letter', async () => void deadLettered.add(message.data.toString()));
    } catch (cause) {
      return retry(new TransientError('DEAD_LETTER_UNPUBLISHED', 'not published', { cause }));
    }
    return { ...outcome, published: true };
  };

export const outbox = (traffic: Traffic, call: Call, deliver: (sent: Sent) => void): GapRepair => ({
  republish: (key, { from, to }) =>
    call('republish', async () => {
      const found = traffic.dropped.filter(
        (one) => one.key === key && one.number >= from && one.number <= to,
      );
      for (const one of found) deliver(one);
      return [...new Set(found.map(({ number }) => number))];
    }),
});

export const payloadStore = (payloads: PayloadStore, call: Call): PayloadStore =>
  through(call, payloads, { put: 'put', get: 'get', done: 'done' });
