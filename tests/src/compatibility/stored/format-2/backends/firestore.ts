/**
 * The recordings are saved states of the Firestore emulator. Unlike a dump of the fields, a saved state keeps each
 * document's update time, on which claims and Desk's plans depend. The clock moves only if a scenario advances it.
 */
import type { Firestore, Transaction } from '@google-cloud/firestore';
import { systemClock } from 'pubsub-guarantees';
import { firestoreClaims, firestoreInbox } from 'pubsub-guarantees/dedup/firestore';
import { firestoreStreams } from 'pubsub-guarantees/order/firestore';
import { firestoreOutbox } from 'pubsub-guarantees/outbox/firestore';
import { firestoreSagas, firestoreStepRecords, firestoreTraces } from 'pubsub-guarantees/sagas/firestore';
import { startFirestore } from 'pubsub-guarantees-emulator';
import { clientOf } from '../../../../support/firestore-servers.ts';
import { dumpDocuments } from '../../documents.ts';
import { type Release, recordScenarios } from '../recordings.ts';
import {
  type Backend,
  type Database,
  DOWNTIME_MS,
  type Dump,
  type TransactionalStores,
} from '../scenario.ts';
import { appScenario, provisionalTimesScenario, transactionsScenario } from '../scenarios/app.ts';
import { cancelledDelaysScenario } from '../scenarios/cancelled-delays.ts';
import { claimsScenario, inboxScenario } from '../scenarios/claims.ts';
import {
  discardedRetryScenario,
  emptyIdsScenario,
  erasurePlanScenario,
  erasureScenario,
  forcedSkipScenario,
  renamedRetryScenario,
  replacedDataScenario,
} from '../scenarios/corrections.ts';
import { delaysScenario, recurringScenario, scheduleTiesScenario } from '../scenarios/delays.ts';
import {
  deskScenario,
  editedDeadLettersScenario,
  failingStreamsScenario,
  forwardedDeadLettersScenario,
  listedErrorsScenario,
  throttledPlanScenario,
} from '../scenarios/desk.ts';
import { erasedNumbersScenario, erasedPayloadsScenario, erasedRowsScenario } from '../scenarios/erased.ts';
import { extendedBatchScenario } from '../scenarios/extended-batch.ts';
import {
  openFirestoreThrottle,
  retriesScenario,
  throttledMessagesScenario,
  throttleScenario,
} from '../scenarios/flow-control.ts';
import { openingsScenario, receiptPagesScenario } from '../scenarios/long-streams.ts';
import { laterStartsScenario, noticesScenario } from '../scenarios/notices.ts';
import { outboxScenario, shardedBoundScenario } from '../scenarios/outbox.ts';
import {
  debounceRetriesScenario,
  debounceScenario,
  forwardedTiesScenario,
  latestScenario,
  splitTiesScenario,
  tiesScenario,
} from '../scenarios/policies.ts';
import {
  derivedIdsScenario,
  retryChainsScenario,
  throttledBurstsScenario,
  uncheckedWaitsScenario,
} from '../scenarios/returns.ts';
import { runOnceScenario } from '../scenarios/run-once.ts';
import {
  lateSuccessScenario,
  sagasScenario,
  tracesScenario,
  withdrawalsScenario,
} from '../scenarios/sagas.ts';
import {
  busyCountersScenario,
  countersScenario,
  failedFetchesScenario,
  fastHoldScenario,
  fromZeroScenario,
  identitiesScenario,
  joiningScenario,
  streamsScenario,
  wakeUpsScenario,
} from '../scenarios/streams.ts';
import {
  canceledRetriesScenario,
  pipelineReturnsScenario,
  renewedTasksScenario,
} from '../scenarios/waiting-work.ts';

const START_MS = Date.UTC(2026, 0, 1);
/** Generous, so that a busy machine does not fail a scenario. */
const callTimeout = '60s';

type Stores = TransactionalStores<Transaction> &
  Readonly<{ firestore: Firestore; address: string; advance(milliseconds: number): void }>;

async function open(dump?: Dump): Promise<Database<Stores>> {
  let nowMs = dump === undefined ? START_MS : dump.atMs + DOWNTIME_MS;
  const clock = { ...systemClock(), now: () => nowMs };
  const server = await startFirestore({ clock });
  if (dump !== undefined) server.load(JSON.parse(dump.text));
  const firestore = clientOf(server.address);
  const options = { clock, callTimeout } as const;
  return {
    clock,
    stores: {
      firestore,
      address: server.address,
      advance: (milliseconds: number): void => void (nowMs += milliseconds),
      transact: <Result>(work: (transaction: Transaction) => Promise<Result>) =>
        firestore.runTransaction(work),
      claims: firestoreClaims(firestore, options),
      inbox: firestoreInbox(firestore, options),
      outbox: firestoreOutbox(firestore, options),
      sagas: firestoreSagas(firestore, options),
      steps: firestoreStepRecords(firestore, options),
      traces: firestoreTraces(firestore, options),
    },
    dump: async () => JSON.stringify(server.save()),
    async records() {
      const collections: Record<string, unknown[]> = {};
      for (const [path, fields] of Object.entries(await dumpDocuments(firestore))) {
        // Normalizes shard names, because they depend on a random ID.
        const json = JSON.stringify(fields).replaceAll(/"s\d{3}":/g, '"sNNN":');
        (collections[path.split('/').at(-2) ?? ''] ??= []).push(JSON.parse(json));
      }
      return collections;
    },
    async moveInlineMessages() {
      const store = firestoreStreams(firestore, options);
      for (const stream of (await firestore.collectionGroup('pubsub-guarantees-order-streams').get()).docs) {
        const ref = {
          consumer: stream.get('consumer'),
          source: stream.get('source'),
          key: stream.get('key'),
        };
        const { version, state } = await store.read(ref);
        if (!state?.inline) continue;
        await store.commit(
          ref,
          { version, state },
          { patch: { commit: 'moved', inline: [] }, create: state.inline },
        );
      }
    },
    async close() {
      await firestore.terminate();
      await server.close();
    },
  };
}

export function firestoreBackend(): Backend<Stores> {
  return {
    name: 'firestore',
    extension: 'json',
    scenarios: [
      claimsScenario,
      runOnceScenario,
      inboxScenario<Transaction>(),
      outboxScenario<Transaction>(),
      countersScenario,
      streamsScenario,
      delaysScenario,
      sagasScenario<Transaction>(),
      tracesScenario<Transaction>(),
      deskScenario,
      editedDeadLettersScenario,
      fastHoldScenario,
      debounceScenario,
      latestScenario,
      appScenario,
      throttleScenario(openFirestoreThrottle),
      throttledMessagesScenario,
      retriesScenario,
      recurringScenario,
      tiesScenario,
      transactionsScenario,
      wakeUpsScenario,
      forwardedDeadLettersScenario,
      fromZeroScenario,
      joiningScenario,
      identitiesScenario,
      failedFetchesScenario,
      derivedIdsScenario,
      retryChainsScenario,
      uncheckedWaitsScenario,
      throttledBurstsScenario,
      throttledPlanScenario,
      listedErrorsScenario,
      failingStreamsScenario,
      provisionalTimesScenario,
      busyCountersScenario,
      scheduleTiesScenario,
      forwardedTiesScenario,
      splitTiesScenario,
      debounceRetriesScenario,
      extendedBatchScenario,
      cancelledDelaysScenario,
      erasureScenario,
      emptyIdsScenario,
      renamedRetryScenario,
      pipelineReturnsScenario,
      canceledRetriesScenario,
      renewedTasksScenario,
      withdrawalsScenario<Transaction>(),
      forcedSkipScenario,
      shardedBoundScenario,
      noticesScenario,
      laterStartsScenario,
      erasedNumbersScenario,
      erasedPayloadsScenario,
      erasedRowsScenario<Transaction>(),
      erasurePlanScenario,
      discardedRetryScenario,
      replacedDataScenario,
      receiptPagesScenario,
      openingsScenario,
      lateSuccessScenario<Transaction>(),
    ],
    open,
  };
}

export const recordFirestore = (release: Release): Promise<void> =>
  recordScenarios(release, firestoreBackend());
