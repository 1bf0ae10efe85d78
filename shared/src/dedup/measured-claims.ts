/** Wraps a claim store to record metrics for each call's duration, result and failure. */
import type { Clock } from '../core/clock.ts';
import type { ClaimStore } from './claim-store.ts';
import { ATTR, count, isMeasured, record } from '../telemetry/instruments.ts';
import { errorType } from '../telemetry/spans.ts';

export function measureClaims(store: ClaimStore, clock: Clock): ClaimStore {
  const measureCall = async <Answer>(
    operation: keyof ClaimStore,
    call: () => Promise<Answer>,
    labelOf: (result: Answer) => string,
  ): Promise<Answer> => {
    const startMs = clock.monotonic();
    const recordDuration = (result: string): void =>
      record('store', clock.monotonic() - startMs, { [ATTR.operation]: operation, [ATTR.answer]: result });
    try {
      const result = await call();
      recordDuration(labelOf(result));
      return result;
    } catch (error) {
      recordDuration(errorType(error));
      count('storeUnavailable', { [ATTR.operation]: operation, [ATTR.reason]: errorType(error) });
      throw error;
    }
  };
  return {
    claim: (request) =>
      isMeasured()
        ? measureCall(
            'claim',
            () => store.claim(request),
            ({ kind }) => kind,
          )
        : store.claim(request),
    renew: (held, nonce) =>
      isMeasured()
        ? measureCall(
            'renew',
            () => store.renew(held, nonce),
            ({ kind }) => kind,
          )
        : store.renew(held, nonce),
    complete: (held) =>
      isMeasured()
        ? measureCall(
            'complete',
            () => store.complete(held),
            (result) => result,
          )
        : store.complete(held),
    release: (held) =>
      isMeasured()
        ? measureCall(
            'release',
            () => store.release(held),
            () => 'released',
          )
        : store.release(held),
  };
}
