/**
 * Limits the message bytes that a process holds at once. Many concurrent 10 MB messages could otherwise exhaust its
 * memory, and the crash would cost every message a delivery attempt. A request that does not fit is rejected before
 * its body is read, and is redelivered later.
 *
 * A request always fits if no other request holds any bytes, so a small limit cannot block a large message forever.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { type Clock, systemClock } from '../core/clock.ts';
import { TransientError } from '../core/errors.ts';
import { consoleLog, type Log } from '../core/log.ts';
import { checkOptions, clock as aClock, log as aLog, required, text, whole } from '../core/options.ts';
import type { PayloadStore } from '../payload/payload-store.ts';
import { ATTR, type Capability, count } from '../telemetry/instruments.ts';

/**
 * Limits the bytes that the requests of one process hold at once.
 *
 * @internal
 */
export type BytesInFlight = Readonly<{
  /** Runs one request. The bytes that it takes are released when `work` settles. */
  during<Result>(work: () => Promise<Result>): Promise<Result>;
  /** Runs part of the current request. The bytes that the part takes are released when it settles. */
  duringPart<Result>(work: () => Promise<Result>): Promise<Result>;
  /**
   * Reserves bytes for the current request, or returns false if they do not fit. Outside `during`, it always returns
   * true.
   */
  take(bytes: number): boolean;
}>;

export type BytesInFlightOptions = Readonly<{
  /** The limit in bytes, at least 1. `bytesFor` computes a safe value. */
  limit: number;
  /** Default: the system clock. */
  clock?: Clock;
  /** Default: warnings and errors as JSON lines on standard error. */
  log?: Log;
  /** The `capability` attribute of the metric that counts rejections. */
  capability: Capability;
}>;

/** What a request, or a part of it, has taken. `request.own` is the sum over the request and its parts. */
type Share = { readonly request: { own: number }; bytes: number; isOver: boolean };

/** Rejections come in bursts, so they are logged at most once a minute. */
const LINE_EVERY_MS = 60_000;

/**
 * Creates a limit on the bytes that concurrent requests hold in memory. Throws ConfigError `INVALID_OPTION`.
 *
 * @internal
 * @example
 * const room = bytesInFlight({ limit: bytesFor(512 * 1_048_576), clock, log, capability: 'delivery' });
 * const status = await room.during(async () => (room.take(contentLength) ? handle() : 429));
 */
export function bytesInFlight(options: BytesInFlightOptions): BytesInFlight {
  checkOptions<BytesInFlightOptions>(options, {
    limit: required(whole(1)),
    clock: aClock,
    log: aLog,
    capability: required(text),
  });
  const { limit, clock = systemClock(), log = consoleLog(), capability } = options;
  const shares = new AsyncLocalStorage<Share>();
  let total = 0;
  let refused = 0;
  let saidAt = -Infinity;

  const refuse = (bytes: number): false => {
    count('memoryRefusals', { [ATTR.capability]: capability });
    refused += 1;
    if (clock.monotonic() - saidAt >= LINE_EVERY_MS) {
      saidAt = clock.monotonic();
      log.warn('Rejected a request because too many bytes are in flight. It will be retried.', {
        event: 'memory_full',
        bytes,
        inFlightBytes: total,
        acceptedBytes: limit,
        refused,
      });
      refused = 0;
    }
    return false;
  };

  const withShare = async <Result>(
    request: Share['request'],
    work: () => Promise<Result>,
  ): Promise<Result> => {
    const share: Share = { request, bytes: 0, isOver: false };
    try {
      return await shares.run(share, work);
    } finally {
      total -= share.bytes;
      request.own -= share.bytes;
      share.isOver = true;
    }
  };

  return {
    during: (work) => withShare({ own: 0 }, work),
    duringPart(work) {
      const share = shares.getStore();
      return share === undefined ? work() : withShare(share.request, work);
    },
    take(bytes) {
      const share = shares.getStore();
      if (share === undefined || share.isOver) return true;
      const { request } = share;
      if (total > request.own && total + bytes > limit) return refuse(bytes);
      share.bytes += bytes;
      request.own += bytes;
      total += bytes;
      return true;
    },
  };
}

/**
 * Wraps a payload store so that loaded payloads count toward `room`. `get` rejects with TransientError `MEMORY_FULL`
 * if a payload does not fit.
 *
 * @internal
 * @example
 * const room = bytesInFlight({ limit: bytesFor(512 * 1_048_576), capability: 'delivery' });
 * const bounded = payloadsThatFit(firestorePayloads(firestore), room);
 */
export function payloadsThatFit(payloads: PayloadStore, room: BytesInFlight): PayloadStore {
  return {
    ...payloads,
    duringPart: (work) => room.duringPart(work),
    async get(ref) {
      if (!room.take(ref.bytes)) {
        throw new TransientError(
          'MEMORY_FULL',
          `A payload of ${ref.bytes} bytes cannot be loaded now, because too many bytes are in flight.`,
        );
      }
      return payloads.get(ref);
    },
  };
}
