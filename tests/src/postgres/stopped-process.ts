/**
 * A child process of `liveness.test.ts`. It takes the requested locks in a transaction, and then pauses itself with
 * SIGSTOP.
 */
import { Pool, type PoolConfig } from 'pg';
import { outbox } from '#shared/outbox/outbox.ts';
import { inTransaction } from '#shared/postgres/transaction.ts';
import type { SagaRef } from '#shared/sagas/instance.ts';
import type { StepRecord } from '#shared/sagas/step-records.ts';
import { inTransaction as inInbox } from '#shared/fixtures/saga-samples.ts';
import { storesIn } from './stores.ts';

type Input = Readonly<{ config: PoolConfig; kind: string; ref: SagaRef & StepRecord['ref'] }>;

const { config, kind, ref } = JSON.parse(process.argv[2] ?? '') as Input;
const pool = new Pool(config);
const stores = storesIn(pool, 'stopped', '2s');
const stop = (): void => {
  process.send?.('locked');
  process.kill(process.pid, 'SIGSTOP');
};

if (kind === 'outbox') {
  const reserve = outbox(stores.outbox).reserve;
  await inTransaction(pool, (tx) => reserve(tx, { sequenceKey: ref.id }).then(stop), { timeout: '2s' });
} else if (kind === 'inbox') {
  await inInbox(stores.inbox, (tx) => stores.sagas.readIn(tx, ref).then(stop));
} else {
  await stores.records.change(ref, () => ({ answer: stop() }));
}
