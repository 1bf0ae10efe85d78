/**
 * Injects faults into the HTTP requests that the servers send: pushes, task dispatches and trigger events.
 *
 * A delayed request does not count as in flight, because a clock move waits for requests in flight and would never
 * reach its time. A duplicate is in flight until it gets a response, which is ignored.
 */
import type { Clock } from '../clock.ts';
import type { Faults } from './faults.ts';
import type { Service } from './plan.ts';

/** Aborts a pending request. Its `done` callback is then never called. */
export type Abort = () => void;
/** Sends the request; `done` is called with the result. */
type Send<Outcome> = (done: (outcome: Outcome) => void) => Abort;

export type Outgoing<Outcome> = Readonly<{
  /**
   * Sends a request for `resource` through the fault plan. `done` is never called synchronously, and `send` must follow
   * the same rule. Aborting a duplicated request aborts only the original.
   */
  send(resource: string, send: Send<Outcome>, done: (outcome: Outcome) => void): Abort;
  /** Returns the correction to the caller's in-flight count: duplicates in flight minus delayed requests. */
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
  broken: (why: string) => Outcome;
  /** The result of a request that the `lose` action drops. Absent if the method does not support that action. */
  lost?: Outcome;
  /** Returns a duplicate's timeout, in milliseconds on `clock`. If absent, the sender must enforce a timeout. */
  copyLimitMs?: () => number;
}>;

export function outgoing<Outcome>(ports: OutgoingPorts<Outcome>): Outgoing<Outcome> {
  const { faults, clock, service, method, answered, broken, lost, copyLimitMs } = ports;
  const cut = (): Outcome => broken('the connection was broken by the faults');
  const waiting = new Set<Abort>();
  const copies = new Set<Abort>();

  function sendCopy(send: Send<Outcome>): void {
    const end = (): void => {
      copies.delete(abort);
      cancel();
    };
    const stop = send(end);
    const abort = (): void => {
      end();
      stop();
    };
    const cancel = copyLimitMs === undefined ? () => {} : clock.after(copyLimitMs(), abort);
    copies.add(abort);
  }

  /** Reports `outcome` without sending the request. */
  function unsent(outcome: Outcome, done: (outcome: Outcome) => void): Abort {
    let over = false;
    queueMicrotask(() => {
      if (!over) done(outcome);
    });
    return () => {
      over = true;
    };
  }

  function later(ms: number, send: Send<Outcome>, done: (outcome: Outcome) => void): Abort {
    const cancel = clock.after(ms, () => {
      waiting.delete(stopWaiting);
      abort = send(done);
    });
    const stopWaiting = (): void => {
      waiting.delete(stopWaiting);
      cancel();
    };
    let abort: Abort = stopWaiting;
    waiting.add(stopWaiting);
    return () => abort();
  }

  return {
    send(resource, send, done) {
      const action = faults?.concern(service, method)
        ? faults.decide(service, method, resource)?.action
        : undefined;
      switch (action?.type) {
        case 'fail':
          return unsent(action.status === undefined ? cut() : answered(action.status), done);
        case 'lose':
          return unsent(lost ?? cut(), done);
        case 'lose-reply':
          return send(() => done(broken('the answer was lost by the faults')));
        case 'delay':
          return later(action.ms, send, done);
        case 'duplicate': {
          const abort = send(done);
          sendCopy(send);
          return abort;
        }
        case undefined:
        case 'cut':
        case 'kill-caller':
        case 'drop-ack':
        case 'reorder':
        case 'restart':
          return send(done);
      }
    },
    beyond: () => copies.size - waiting.size,
    close() {
      for (const stop of [...waiting, ...copies]) stop();
    },
  };
}
