/**
 * Paces a worker's requests to the store: one at a time, with backoff after a failure.
 *
 * A request that is overdue stays open, because its response is still useful, but it no longer holds up the next request.
 * One hung call therefore costs no other job its lease.
 */
import { exponentialBackoffMs } from '../async/backoff.ts';
import { type Clock, elapsedMs, type ClockReading, readClocks } from '../core/clock.ts';
import type { Log } from '../core/log.ts';
import type { OutageTracker } from './outage.ts';
import { reportStoreFailure } from './report.ts';
import { callTimeoutForLease, callStore } from './store-calls.ts';

type PacerState = Readonly<
  | { name: 'ready' }
  /** The newest request is open and not yet overdue. */
  | { name: 'waiting' }
  | { name: 'backingOff'; untilMs: number }
>;

export type PacerPorts = Readonly<{
  clock: Clock;
  log: Log;
  random: () => number;
  outages: OutageTracker;
  shortestLeaseMs: number;

  /** Called when `readyAtMs` may have changed. */
  wakeLoop(): void;
}>;

export type StoreRequest<Response> = Readonly<{
  call(): Promise<Response>;
  onResponse(response: Response, sentAt: ClockReading): void;
  /** A response to this request does not show that the failed request would succeed, so the backoff keeps growing. */
  keepsBackoff?: boolean;
  /** The outcome of the call is unknown. */
  onFailure?(sentAt: ClockReading): void;
}>;

/** Keeps a silent store from filling the connection pool. */
const MAX_OPEN_REQUESTS = 3;
const MAX_OVERDUE_MS = 5_000;
const MIN_BACKOFF_MS = 200;
const MAX_BACKOFF_MS = 5_000;

/** 20% more or less, so that processes that started together drift apart. */
export const addJitter = (milliseconds: number, random: number): number =>
  milliseconds * (0.8 + random * 0.4);

/** All times are on the monotonic clock. */
export class StoreRequestPacer {
  readonly #ports: PacerPorts;
  #state: PacerState = { name: 'ready' };
  #openRequests = 0;
  #consecutiveFailures = 0;
  #lastFailedRequestMs = -Infinity;

  constructor(ports: PacerPorts) {
    this.#ports = ports;
  }

  /** When the next request may be sent. Infinity: not before an open request ends or becomes overdue. */
  readyAtMs(): number {
    if (this.isWaiting() || this.#openRequests >= MAX_OPEN_REQUESTS) return Infinity;
    return this.#state.name === 'backingOff' ? this.#state.untilMs : -Infinity;
  }

  isWaiting(): boolean {
    return this.#state.name === 'waiting';
  }

  hasOpenRequests(): boolean {
    return this.#openRequests > 0;
  }

  isFailing(): boolean {
    return this.#consecutiveFailures > 0;
  }

  /** Whether the store failed a request that was sent at or after `sinceMs`, while this process was responsive. */
  hasFailedSince(sinceMs: number): boolean {
    return this.#lastFailedRequestMs >= sinceMs;
  }

  resetBackoff(): void {
    this.#consecutiveFailures = 0;
    if (this.#state.name === 'backingOff') this.#state = { name: 'ready' };
  }

  /** Never rejects. */
  async send<Response>(request: StoreRequest<Response>): Promise<void> {
    const { clock, log, outages, shortestLeaseMs } = this.#ports;
    const sentAt = readClocks(clock);
    const waitingState: PacerState = { name: 'waiting' };
    const leaveWaiting = (next: PacerState): void => {
      if (this.#state === waitingState) this.#state = next;
      this.#ports.wakeLoop();
    };
    this.#state = waitingState;
    this.#openRequests += 1;
    const cancelOverdueTimer = clock.after(Math.min(shortestLeaseMs / 6, MAX_OVERDUE_MS), () => {
      this.#recordFailedRequest(sentAt);
      leaveWaiting({ name: 'ready' });
    });
    try {
      const response = await callStore(clock, callTimeoutForLease(shortestLeaseMs), () => request.call());
      if (request.keepsBackoff !== true) this.#consecutiveFailures = 0;
      outages.recordResponse();
      request.onResponse(response, sentAt);
      leaveWaiting({ name: 'ready' });
    } catch (error) {
      reportStoreFailure(log, error);
      this.#consecutiveFailures += 1;
      this.#recordFailedRequest(sentAt);
      request.onFailure?.(sentAt);
      leaveWaiting({ name: 'backingOff', untilMs: clock.monotonic() + this.#backoffMs() });
    } finally {
      cancelOverdueTimer();
      this.#openRequests -= 1;
    }
  }

  #recordFailedRequest(sentAt: ClockReading): void {
    const { clock, outages, shortestLeaseMs } = this.#ports;
    outages.recordFailure(sentAt.monotonicMs);
    // The overdue timer fires well before this, unless the process was stalled. A stall may be the fault of a job.
    if (elapsedMs(clock, sentAt) < shortestLeaseMs / 3)
      this.#lastFailedRequestMs = Math.max(this.#lastFailedRequestMs, sentAt.monotonicMs);
  }

  #backoffMs(): number {
    const maxMs = Math.min(MAX_BACKOFF_MS, this.#ports.shortestLeaseMs / 3);
    const delayMs = exponentialBackoffMs(this.#consecutiveFailures, { minMs: MIN_BACKOFF_MS, maxMs });
    return addJitter(delayMs, this.#ports.random());
  }
}
