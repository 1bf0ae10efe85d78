/**
 * The crash points of deduplication. A store request is named after the `ClaimStore` operation and the request that the
 * operation sends, such as `renew: read`.
 */
import type { Clock } from '#shared/core/clock.ts';
import type { ClaimStore } from '#shared/dedup/claim-store.ts';
import type { Process } from '#shared/testing/engine/process.ts';
import { placesOf } from '../engine/places.ts';

export const PLACES: readonly string[] = [
  ...placesOf([
    'handler',
    'claim: create',
    'claim: read',
    'claim: update',
    'renew: update',
    'renew: read',
    'complete: update',
    'complete: read',
    'complete: create',
    'complete: repeated update',
    'release: remove',
    'release: read',
  ]),
  'before poll backoff',
  'before completion backoff',
];

/** The row-based store has one statement for each operation, so the operation names the crash point. */
export const toRowPlace = (place: string): string => place.replace(/:.*/, '');
export const ROW_PLACES: readonly string[] = [...new Set(PLACES.map(toRowPlace))];

type NamedPorts = Readonly<{
  /** The process's clock, with a crash point before each backoff. */
  clock: Clock;
  /** Calls `create` for each operation, with a `call` that adds the operation to the name of each request. */
  claims(create: (call: Process['call']) => ClaimStore): ClaimStore;
}>;

export function namedPorts(process: Process): NamedPorts {
  /** The name of the next timer, if the latest result makes the process wait. */
  let backoff: string | undefined;

  const callFor = (operation: keyof ClaimStore): Process['call'] => {
    backoff = undefined;
    let isFirst = true;
    return (request, apply) => {
      const isRepeated = operation === 'complete' && request === 'update' && !isFirst;
      isFirst = false;
      return process.call(`${operation}: ${isRepeated ? 'repeated update' : request}`, apply);
    };
  };

  return {
    clock: {
      ...process.clock,
      after(milliseconds, callback) {
        if (backoff !== undefined) process.pass(backoff, 'before');
        backoff = undefined;
        return process.clock.after(milliseconds, callback);
      },
    },
    claims: (create) => ({
      async claim(request) {
        const result = await create(callFor('claim')).claim(request);
        if (result.kind === 'inProgress') backoff = 'poll backoff';
        return result;
      },
      renew: (held, nonce) => create(callFor('renew')).renew(held, nonce),
      async complete(held) {
        try {
          return await create(callFor('complete')).complete(held);
        } catch (error) {
          backoff = 'completion backoff';
          throw error;
        }
      },
      release: (held) => create(callFor('release')).release(held),
    }),
  };
}
