/** The store interface for the sequencer, with one counter per key. */
export type NumberRequest = Readonly<{
  /** Generated before the first attempt, so that a resent request gets the same numbers. */
  id: string;
  /** How many numbers to take. */
  count: number;
  /** The counter's epoch, if this request creates the counter. */
  epoch: string;
}>;

export type NumberRange = Readonly<{ first: number; epoch: string }>;

/** Stores the counters from which a sequencer takes numbers. */
export type CounterStore = Readonly<{
  /**
   * Takes `count` consecutive numbers atomically and resolves after the commit.
   *
   * A resent request returns the same range if it is among the key's last 50 requests, so a lost reply wastes no
   * number. Rejects with TransientError `SEQUENCE_CONTENTION` if conflicts prevented taking any number, and with
   * `STORE_UNAVAILABLE` if the outcome is unknown.
   */
  take(key: string, request: NumberRequest): Promise<NumberRange>;
}>;

/** Must exceed the number of concurrent requests for a key. Each process sends one at a time. */
const MAX_RECENT_REQUESTS = 50;

export type Counter = Readonly<{
  epoch: string;
  next: number;
  requests: readonly Readonly<{ id: string; first: number }>[];
}>;

/** Applies a request to a counter. The returned `counter` is undefined if nothing must be written. Pure. */
export function applyNumberRequest(
  counter: Counter | undefined,
  request: NumberRequest,
): Readonly<{ range: NumberRange; counter: Counter | undefined }> {
  const { epoch, next, requests } = counter ?? { epoch: request.epoch, next: 1, requests: [] };
  const earlierRequest = requests.find(({ id }) => id === request.id);
  if (earlierRequest !== undefined)
    return { range: { first: earlierRequest.first, epoch }, counter: undefined };
  return {
    range: { first: next, epoch },
    counter: {
      epoch,
      next: next + request.count,
      requests: [...requests, { id: request.id, first: next }].slice(-MAX_RECENT_REQUESTS),
    },
  };
}
