/** The records of `throttle` in Firestore. A call is one read and at most one conditional write, without a lock. */
import type { DocumentData, Firestore } from '@google-cloud/firestore';
import { exponentialBackoffMs } from '../../async/backoff.ts';
import { sleep, systemClock } from '../../core/clock.ts';
import { toMilliseconds } from '../../core/duration.ts';
import { TransientError } from '../../core/errors.ts';
import { checkOptions, clock as checkClock, durationFrom, text } from '../../core/options.ts';
import { createClaimTimeBudget } from '../../dedup/claim-budget.ts';
import { tryWrite } from '../../dedup/firestore/documents.ts';
import type { FirestoreClaimsOptions } from '../../dedup/firestore/index.ts';
import { createBatchedDocuments } from '../../firestore/batched-documents.ts';
import { checkedFirestore, sdkOf } from '../../firestore/client-sdk.ts';
import { toStoreUnavailableError } from '../../firestore/errors.ts';
import { timestampAt } from '../../firestore/timestamps.ts';
import { dataOf } from '../../firestore/values.ts';
import { decideStarts, RECORD_RETENTION_MS, type ThrottleRecord } from './rule.ts';
import { FORMAT_VERSION, type ThrottleStore, unreadableRecordError } from './store.ts';

const MAX_CONFLICTS = 8;
const CONFLICT_BACKOFF = { minMs: 20, maxMs: 1_280 };
/** Firestore's timestamps end with the year 9999. */
const MAX_EXPIRY_MS = Date.UTC(9999, 0);

/**
 * Keeps the records of `throttle` in Firestore, by default in the collection of `firestoreClaims`, whose TTL policy
 * removes them. `callTimeout` limits each read and write. You create and terminate the client. Throws ConfigError
 * `INVALID_OPTION`.
 *
 * @example
 * const limited = throttle(firestoreThrottle(new Firestore()), { key: 'body:/accountId', limit: 100, per: '1m' });
 */
export function firestoreThrottle(firestore: Firestore, options: FirestoreClaimsOptions = {}): ThrottleStore {
  const client = checkedFirestore(firestore);
  checkOptions<FirestoreClaimsOptions>(options, {
    collection: text,
    callTimeout: durationFrom('1ms'),
    clock: checkClock,
  });
  const { collection = 'pubsub-guarantees-claims', callTimeout = '5s', clock = systemClock() } = options;
  const timeoutMs = toMilliseconds(callTimeout, 'callTimeout');
  const documents = createBatchedDocuments(client.collection(collection));

  const read = async (id: string) => {
    const withinBudget = createClaimTimeBudget(clock, timeoutMs, 'the read of a throttle record');
    const snapshot = await withinBudget(() =>
      documents.get(id).catch((error) => Promise.reject(toStoreUnavailableError(error))),
    );
    const data = dataOf(snapshot);
    const record = data && parseRecord(data, snapshot.ref.path);
    return { record, nowMs: snapshot.readTime.toMillis(), lastUpdateTime: snapshot.updateTime };
  };

  const toFields = ({ gateMs, lineMs, intervalMs }: ThrottleRecord): DocumentData => ({
    v: FORMAT_VERSION,
    gateMs,
    lineMs,
    intervalMs,
    expiresAt: timestampAt(sdkOf(client), Math.min(lineMs + RECORD_RETENTION_MS, MAX_EXPIRY_MS)),
  });

  return {
    read: (id) => read(id).then(({ record, nowMs }) => ({ record, nowMs })),
    async take(id, rate, requests) {
      for (let conflicts = 0; conflicts < MAX_CONFLICTS; conflicts += 1) {
        if (conflicts > 0)
          await sleep(clock, Math.random() * exponentialBackoffMs(conflicts, CONFLICT_BACKOFF));
        const { record: storedRecord, nowMs, lastUpdateTime } = await read(id);
        const readAtMs = clock.monotonic();
        const { record, grants } = decideStarts(storedRecord, nowMs, rate, requests);
        if (record === undefined) return { grants, nowMs };
        const sendWrite = () =>
          lastUpdateTime === undefined
            ? documents.create(id, toFields(record))
            : documents.update(id, toFields(record), { lastUpdateTime });
        const withinBudget = createClaimTimeBudget(clock, timeoutMs, 'the write of a throttle record');
        const { kind } = await withinBudget(() => tryWrite(sendWrite));
        // The write's duration counts toward each wait, so that a slow write does not shift the starts.
        if (kind === 'written') return { grants, nowMs: nowMs + clock.monotonic() - readAtMs };
      }
      throw new TransientError(
        'TRANSACTION_CONTENTION',
        `Other processes changed a throttle record during ${MAX_CONFLICTS} attempts. Use Redis for a key this busy.`,
      );
    },
  };
}

function parseRecord({ v, gateMs, lineMs, intervalMs }: DocumentData, path: string): ThrottleRecord {
  if (v === FORMAT_VERSION && [gateMs, lineMs, intervalMs].every((field) => Number.isFinite(field)))
    return { gateMs, lineMs, intervalMs };
  throw unreadableRecordError(`The document ${path}`);
}
