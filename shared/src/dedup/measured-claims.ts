/** Wraps a claim store to record metrics for each call's duration, result and failure. */
import type { Clock } from '../core/clock.ts';
import type { ClaimLists, ClaimStore } from './claim-store.ts';
import { ATTR, count, isMeasured, record } from '../telemetry/instruments.ts';
import { errorType } from '../telemetry/spans.ts';

export function measureClaims(store: ClaimStore, clock: Clock): ClaimStore {
  const measureCall = async <Answer>(
    operation: Exclude<keyof ClaimStore, 'lists'>,
    call: () => Promise<Answer>,
    labelOf: (result: Answer, index: number) => string,
    keyCount = 1,
  ): Promise<Answer> => {
    const startMs = clock.monotonic();
    const recordDuration = (result: string): void =>
      record('store', clock.monotonic() - startMs, { [ATTR.operation]: operation, [ATTR.answer]: result });
    try {
      const result = await call();
      for (let index = 0; index < keyCount; index += 1) recordDuration(labelOf(result, index));
      return result;
    } catch (error) {
      for (let index = 0; index < keyCount; index += 1) {
        recordDuration(errorType(error));
        count('storeUnavailable', { [ATTR.operation]: operation, [ATTR.reason]: errorType(error) });
      }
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
    // A list counts once for each key, so that the metrics do not depend on how messages are grouped.
    get lists(): ClaimLists | undefined {
      const { lists } = store;
      if (lists === undefined || !isMeasured()) return lists;
      return {
        claim: (requests) =>
          measureCall(
            'claim',
            () => lists.claim(requests),
            (answers, index) => String(answers[index]?.kind),
            requests.length,
          ),
        complete: (held) =>
          measureCall(
            'complete',
            () => lists.complete(held),
            (result) => result,
            held.length,
          ),
      };
    },
  };
}
