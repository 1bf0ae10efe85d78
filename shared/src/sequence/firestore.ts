/**
 * Counters in Firestore, with one document per key. Publishers in other languages may share them, and
 * docs/wire-contract.md specifies the format. `requests` and `outboxed` belong to this library: they hold the recent
 * requests and the last number that has an outbox row.
 *
 * Counters never expire. A deleted counter restarts at 1 with a new epoch, and consumers dead-letter its messages.
 */
import type { DocumentReference, Firestore } from '@google-cloud/firestore';
import { TransientError } from '../core/errors.ts';
import { checkedFirestore } from '../firestore/copy.ts';
import { hashOf, identifierHash } from '../core/hash.ts';
import {
  type Counter,
  type CounterStore,
  type NumberRange,
  type NumberRequest,
  taken,
} from './counter-store.ts';
import { CALL_SHAPE, boundedCalls, type CallOptions } from '../firestore/calls.ts';
import { isContention, isRefused } from '../firestore/errors.ts';
import { dataOf } from '../firestore/values.ts';
import { checkOptions, text } from '../core/options.ts';

export type FirestoreCountersOptions = CallOptions &
  Readonly<{
    /** The collection of the counters (default `pubsub-guarantees-counters`). */
    collection?: string;
    /** A namespace that gives the same key separate counters, for example one per topic (default: none). */
    scope?: string;
  }>;

const VERSION = 1;

/** Where the counter of a key is stored. */
export function counterDocuments(
  firestore: Firestore,
  options: Pick<FirestoreCountersOptions, 'collection' | 'scope'>,
): (key: string) => DocumentReference {
  const { collection = 'pubsub-guarantees-counters', scope } = options;
  const client = checkedFirestore(firestore);
  return (key) => client.collection(collection).doc(scope === undefined ? hashOf(key) : hashOf(scope, key));
}

/** The number of conditional writes to try before falling back to a transaction. */
const LONE_ROUNDS = 10;

/**
 * Creates the Firestore store for `sequencer`. You remain responsible for closing `firestore`. Throws ConfigError for
 * an invalid client or option.
 *
 * Numbers are taken in a transaction. Competing transactions can block each other until their locks time out, so after
 * its first conflict the store tries conditional writes first. If those fail ten times, it uses a transaction again.
 *
 * @example
 * const numbers = sequencer(firestoreCounters(new Firestore(), { scope: 'orders' }));
 */
export function firestoreCounters(
  firestore: Firestore,
  options: FirestoreCountersOptions = {},
): CounterStore {
  checkedFirestore(firestore);
  checkOptions<FirestoreCountersOptions>(options, { ...CALL_SHAPE, collection: text, scope: text });
  const calls = boundedCalls(options);
  const documentOf = counterDocuments(firestore, options);

  // Set after a transaction was rerun, which suggests that other processes use the same counters.
  let meetsOthers = false;

  /** Returns undefined if the write was rejected, most likely because another publisher came first. */
  const takenAlone = async (
    document: DocumentReference,
    request: NumberRequest,
    alive: () => void,
  ): Promise<NumberRange | undefined> => {
    const snapshot = await document.get();
    const { range, counter } = taken(counterOf(dataOf(snapshot), document.path), request);
    if (counter === undefined) return range;
    const { updateTime } = snapshot;
    const batch = firestore.batch();
    if (updateTime !== undefined) batch.update(document, changed(counter), { lastUpdateTime: updateTime });
    else batch.create(document, created(counter));
    alive();
    try {
      await batch.commit();
      return range;
    } catch (error) {
      // The client repeats a commit whose reply was lost. If that was applied, the next read finds this request.
      if (isRefused(error) || isContention(error)) return undefined;
      throw error;
    }
  };

  return {
    async take(key, request) {
      const document = documentOf(key);
      // The client runs a transaction again after a lost reply: an earlier attempt may be what took the numbers.
      let mine: NumberRange | undefined;
      let sent = false;
      let unseen = false;
      let runs = 0;
      try {
        return await calls.transaction('taking of sequence numbers', async (alive) => {
          for (let left = meetsOthers ? LONE_ROUNDS : 0; left > 0; left -= 1) {
            alive();
            unseen = sent;
            const range = await takenAlone(document, request, alive);
            if (range !== undefined) return range;
            // The write may still have been applied, if the client resent it. The next read shows that.
            sent = true;
          }
          return firestore.runTransaction(
            async (transaction) => {
              alive();
              meetsOthers ||= runs > 0;
              runs += 1;
              unseen = sent;
              const snapshot = await transaction.get(document);
              const { range, counter } = taken(counterOf(dataOf(snapshot), document.path), request);
              unseen = false;
              if (counter === undefined) mine = range;
              else sent = true;
              if (counter !== undefined && snapshot.exists) transaction.update(document, changed(counter));
              else if (counter !== undefined) transaction.create(document, created(counter));
              alive();
              return range;
            },
            { maxAttempts: calls.maxAttempts },
          );
        });
      } catch (error) {
        if (mine !== undefined) return mine;
        if (unseen || !isContention(error)) throw error;
        const text = `Could not take a number for sequenceKey ${identifierHash(key)} because of conflicts with other publishers. No number was used, so you can try again.`;
        throw new TransientError('SEQUENCE_CONTENTION', text, { cause: error });
      }
    },
  };
}

/** Throws TransientError `UNREADABLE_COUNTER` if the document is not a valid counter. */
export function counterOf(
  data: Readonly<Record<string, unknown>> | undefined,
  path: string,
): Counter | undefined {
  if (data === undefined) return undefined;
  const { v, next, epoch, requests = [] } = data;
  if (v === VERSION && Number.isSafeInteger(next) && typeof epoch === 'string') {
    return { epoch, next: next as number, requests: requests as Counter['requests'] };
  }
  throw new TransientError(
    'UNREADABLE_COUNTER',
    `Document ${path} is not a valid counter. Expected: v = ${VERSION}, an integer "next" and a string "epoch".`,
  );
}

const changed = (counter: Counter) => ({ next: counter.next, requests: stored(counter) });
const created = (counter: Counter) => ({ v: VERSION, epoch: counter.epoch, ...changed(counter) });

const stored = (counter: Counter): Readonly<{ id: string; first: number }>[] =>
  counter.requests.map((request) => ({ ...request }));
