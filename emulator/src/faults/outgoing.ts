/**
 * Injects faults into the HTTP requests that the servers send: pushes, task dispatches and trigger events.
 *
 * A delayed request does not count as in flight. If it did, its delay would never end, because the clock does not
 * advance while requests are in flight. A duplicate request is in flight until its response arrives, and that response
 * is ignored.
 */
import type { Clock } from '../time/clock.ts';
import type { Faults } from './faults.ts';
import type { Service } from './plan.ts';

/** Aborts a pending request. Its `onOutcome` callback is then never called. */
export type Abort = () => void;
/** Sends the request; `onOutcome` is called with the result. */
type SendRequest<Outcome> = (onOutcome: (outcome: Outcome) => void) => Abort;

export type OutgoingFaults<Outcome> = Readonly<{
  /**
   * Sends a request for `resource`, applying any fault that the plan selects. `onOutcome` is never called
   * synchronously, and the `send` callback must not report its result synchronously either. Aborting a duplicated
   * request aborts only the original.
   */
  send(resource: string, send: SendRequest<Outcome>, onOutcome: (outcome: Outcome) => void): Abort;
  /**
   * Returns the number that the caller must add to its count of requests in flight: the duplicates in flight minus the
   * delayed requests.
   */
  beyond(): number;
  /** Cancels the delayed requests and the duplicates. */
  close(): void;
}>;

export type OutgoingPorts<Outcome> = Readonly<{
  faults: Faults | undefined;
  clock: Clock;
  service: Service;
  method: string;
  /** Creates the result for a response with this HTTP status. */
  answered: (status: number) => Outcome;
  /** Creates the result for a broken connection. */
  broken: (reason: string) => Outcome;
  /** The result of a request that the `lose` action drops. Absent if the method does not support that action. */
  lost?: Outcome;
  /** Returns a duplicate's timeout, in milliseconds on `clock`. If absent, the sender must enforce a timeout. */
  duplicateTimeoutMs?: () => number;
}>;

export function createOutgoingFaults<Outcome>(ports: OutgoingPorts<Outcome>): OutgoingFaults<Outcome> {
  const {
    faults,
    clock,
    service,
    method,
    answered,
    broken,
    lost,
    duplicateTimeoutMs: getDuplicateTimeoutMs,
  } = ports;
  const brokenConnectionOutcome = (): Outcome => broken('the connection was broken by the faults');
  const delayedRequests = new Set<Abort>();
  const duplicateRequests = new Set<Abort>();

  function sendDuplicate(send: SendRequest<Outcome>): void {
    const cleanUp = (): void => {
      duplicateRequests.delete(abort);
      cancelTimeout();
    };
    const abortRequest = send(cleanUp);
    const abort = (): void => {
      cleanUp();
      abortRequest();
    };
    const cancelTimeout =
      getDuplicateTimeoutMs === undefined ? () => {} : clock.after(getDuplicateTimeoutMs(), abort);
    duplicateRequests.add(abort);
  }

  /** Reports `outcome` without sending the request. */
  function completeWithoutSending(outcome: Outcome, onOutcome: (outcome: Outcome) => void): Abort {
    let isAborted = false;
    queueMicrotask(() => {
      if (!isAborted) onOutcome(outcome);
    });
    return () => {
      isAborted = true;
    };
  }

  function sendAfterDelay(
    ms: number,
    send: SendRequest<Outcome>,
    onOutcome: (outcome: Outcome) => void,
  ): Abort {
    const cancelDelay = clock.after(ms, () => {
      delayedRequests.delete(abortDelayedRequest);
      abort = send(onOutcome);
    });
    const abortDelayedRequest = (): void => {
      delayedRequests.delete(abortDelayedRequest);
      cancelDelay();
    };
    let abort: Abort = abortDelayedRequest;
    delayedRequests.add(abortDelayedRequest);
    return () => abort();
  }

  return {
    send(resource, send, onOutcome) {
      const action = faults?.concern(service, method)
        ? faults.decide(service, method, resource)?.action
        : undefined;
      switch (action?.type) {
        case 'fail':
          return completeWithoutSending(
            action.status === undefined ? brokenConnectionOutcome() : answered(action.status),
            onOutcome,
          );
        case 'lose':
          return completeWithoutSending(lost ?? brokenConnectionOutcome(), onOutcome);
        case 'lose-reply':
          return send(() => onOutcome(broken('the answer was lost by the faults')));
        case 'delay':
          return sendAfterDelay(action.ms, send, onOutcome);
        case 'duplicate': {
          const abort = send(onOutcome);
          sendDuplicate(send);
          return abort;
        }
        case undefined:
        case 'close':
        case 'limit-streams':
        case 'cut':
        case 'kill-caller':
        case 'drop-ack':
        case 'reorder':
        case 'restart':
          return send(onOutcome);
      }
    },
    beyond: () => duplicateRequests.size - delayedRequests.size,
    close() {
      for (const stop of [...delayedRequests, ...duplicateRequests]) stop();
    },
  };
}
