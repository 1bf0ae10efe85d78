/**
 * Simulates the faults that a network or a retrying client can cause in one request. A request is a function that
 * applies its effect. The caller sees only how the returned promise settles.
 */
import { type Clock, sleep } from '../../core/clock.ts';
import type { Random } from './random.ts';

/** Times are in milliseconds. Only `startProcess` injects crashes, because they affect a whole process. */
export type Fault =
  /** The request succeeds, with latency in each direction. */
  | Readonly<{ kind: 'none'; beforeMs?: number; afterMs?: number }>
  /** The request fails without being applied. */
  | Readonly<{ kind: 'refused' }>
  /** The request is applied, but the caller gets an error. */
  | Readonly<{ kind: 'reply lost' }>
  /** The caller gets an error now, and the request is applied later. */
  | Readonly<{ kind: 'delayed'; byMs: number }>
  /** The request is applied, its reply is lost, and the client retries. The caller gets the second reply. */
  | Readonly<{ kind: 'repeated' }>
  /** The request succeeds now, and a delayed copy of it is applied later. */
  | Readonly<{ kind: 'late copy'; byMs: number }>
  /** The process dies before or after the request is applied, and gets no reply. */
  | Readonly<{ kind: 'crash'; when: 'before' | 'after' }>;

export type NetworkFault = Exclude<Fault, { kind: 'crash' }>;

/** Creates the error for a failed request from a short description of the failure. */
export type FailureErrorFactory = (description: string) => Error;

/** Runs one request with its fault. If the fault is `undefined`, the request runs immediately. */
export async function send<Value>(
  clock: Clock,
  fault: NetworkFault | undefined,
  applyRequest: () => Promise<Value>,
  createError: FailureErrorFactory,
): Promise<Value> {
  if (fault === undefined) return applyRequest();
  switch (fault.kind) {
    case 'none': {
      if (fault.beforeMs !== undefined) await sleep(clock, fault.beforeMs);
      const value = await applyRequest();
      if (fault.afterMs !== undefined) await sleep(clock, fault.afterMs);
      return value;
    }
    case 'refused':
      throw createError('the request was lost');
    case 'reply lost':
      await applyRequest();
      throw createError('the reply was lost');
    case 'delayed':
      applyLater(clock, fault.byMs, applyRequest);
      throw createError('the request is on its way');
    case 'repeated':
      await applyRequest();
      return applyRequest();
    case 'late copy':
      applyLater(clock, fault.byMs, applyRequest);
      return applyRequest();
  }
}

/** Applies the request later and discards its result. */
function applyLater(clock: Clock, milliseconds: number, applyRequest: () => Promise<unknown>): void {
  clock.after(milliseconds, () => void applyRequest().catch(() => undefined));
}

/** Returns the listed faults in order, and starts again after the last one. */
export function cycleFaults<One>(faults: readonly One[]): () => One | undefined {
  let callCount = 0;
  return () => faults[(callCount += 1) % faults.length];
}

/** Assigns faults to calls by name and count. `{ 'commit 2': fault }` affects the second call named `commit`. */
export function faultsByCall<One>(faults: Readonly<Record<string, One>>): (name: string) => One | undefined {
  const callCountsByName = new Map<string, number>();
  return (name) => {
    const callNumber = (callCountsByName.get(name) ?? 0) + 1;
    callCountsByName.set(name, callNumber);
    return faults[`${name} ${callNumber}`];
  };
}

/** Picks a random fault. All listed faults are equally likely. */
export function randomFault(random: Random): Fault {
  return random.pick<Fault>([
    { kind: 'refused' },
    { kind: 'reply lost' },
    { kind: 'delayed', byMs: random.upTo(32_000) },
    { kind: 'repeated' },
    { kind: 'crash', when: 'before' },
    { kind: 'crash', when: 'after' },
    { kind: 'none', beforeMs: random.upTo(40_000) },
    { kind: 'none', afterMs: random.upTo(40_000) },
  ]);
}
