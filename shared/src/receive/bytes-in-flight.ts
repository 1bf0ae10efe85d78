/**
 * A limit on the bytes that a process has in flight. An instance takes many requests at once, and one message may have
 * 10 MB: without a limit they need more memory than there is, the process dies, and every message that it has loses a
 * delivery attempt. What does not fit is refused at once, before it is read, and comes again.
 *
 * One request always fits where no other holds anything: a limit that is too small for one message must not keep it out
 * for ever.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { type Clock, systemClock } from '../core/clock.ts';
import { TransientError } from '../core/errors.ts';
import { consoleLog, type Log } from '../core/log.ts';
import { checkOptions, clock as aClock, log as aLog, required, text, whole } from '../core/options.ts';
import type { PayloadStore } from '../payload/payload-store.ts';
import { ATTR, type Capability, count } from '../telemetry/instruments.ts';

/** Limits the bytes that the requests of one process hold at once. */
export type BytesInFlight = Readonly<{
  /** Runs the work of one request. What it takes is given back when the result settles. */
  during<Result>(work: () => Promise<Result>): Promise<Result>;
  /** Runs a part of the calling request. What the part takes counts as the request's until the part settles. */
  duringPart<Result>(work: () => Promise<Result>): Promise<Result>;
  /** For the request whose work calls it. False: there is no room, and nothing is taken. Outside any: always true. */
  take(bytes: number): boolean;
}>;

export type BytesInFlightOptions = Readonly<{
  /** In bytes, more than zero. */
  limit: number;
  /** Default: the machine's. */
  clock?: Clock;
  /** Default: warnings and errors as JSON lines on standard error. */
  log?: Log;
  /** What is measured, as an attribute of the metric of refusals. */
  capability: Capability;
}>;

/** What a request, or a part of it, has taken. `request.own` is the sum over the request and its parts. */
type Share = { readonly request: { own: number }; bytes: number; isOver: boolean };

/** A line of the log for the first refusal, and then one a minute at most: refusals come in bursts. */
const LINE_EVERY_MS = 60_000;

/**
 * Throws ConfigError `INVALID_OPTION`.
 *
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
      log.warn('refused for the moment: too many bytes are in flight', {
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
 * A payload store that loads only what fits. `get` rejects with TransientError `MEMORY_FULL` where it does not.
 *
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
          `a payload of ${ref.bytes} bytes does not fit beside the others`,
        );
      }
      return payloads.get(ref);
    },
  };
}
