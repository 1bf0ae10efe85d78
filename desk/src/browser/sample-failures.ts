/**
 * Adds more failures for the screenshots, so that no list is empty. Each failure is produced by running the library,
 * not by writing to a store directly.
 */
import { Firestore } from '@google-cloud/firestore';
import { Pool } from 'pg';
import { deadLetter, PermanentError, silent } from 'pubsub-guarantees';
import { worker } from 'pubsub-guarantees/jobs';
import { postgresJobs } from 'pubsub-guarantees/jobs/postgres';
import { outbox } from 'pubsub-guarantees/outbox';
import { firestoreOutbox } from 'pubsub-guarantees/outbox/firestore';
import type { Toolkit } from 'pubsub-guarantees-emulator';
import { callsTo } from './scene.ts';
import sagas from './scene-sagas.ts';

/** The local stack must have jobs enabled and run the sagas in scene-sagas.ts. */
export async function addTroubles(toolkit: Toolkit): Promise<void> {
  for (const add of [refuseOutboxRows, failMessages, parkSagas, compensateSaga, failJobs]) await add(toolkit);
}

async function failMessages(toolkit: Toolkit): Promise<void> {
  const { call, publish, awaited } = callsTo(toolkit);
  const copies = (length: number, attributes: (number: number) => Record<string, string>) =>
    Array.from({ length }, (_, index) => attributes(index + 1));
  const payments = copies(7, (number) => ({ dedupId: `payment-${number}` }));
  await publish('dedup-in', { cents: 1_200 }, ...payments);
  await publish('dedup-in', { cents: 2_100 }, ...payments);
  await publish('delay-in', { remind: true }, { dedupId: 'reminder-9', deliverAt: 'tomorrow' });
  await publish(
    'delay-in',
    { remind: true },
    ...copies(4, (day) => ({ scheduleKey: `trial-ends-${day}`, delay: `${day * 86_400}` })),
  );
  await publish(
    'fifo-in',
    { step: 1 },
    ...copies(3, (number) => ({ sequenceKey: `customer-${number}`, sequence: '1' })),
  );
  await publish(
    'fifo-in',
    { step: 4 },
    ...copies(3, (number) => ({ sequenceKey: 'customer-2', sequence: `${number + 3}` })),
  );
  await awaited('dead-letters/groups', /"count":7/);
  const { id } = JSON.parse(await call('/desk/api/v1/dead-letters/discard', { key: 'payment-1' })) as {
    id: string;
  };
  await call('/desk/api/v1/plans/apply', { id, reason: 'a test payment' });
}

async function parkSagas(toolkit: Toolkit): Promise<void> {
  const { publish, awaited } = callsTo(toolkit);
  for (const [index, country] of ['CH', 'NO', 'CH'].entries()) {
    const { attributes } = sagas[0].start(`order-${index + 11}`, { country }, { topic: 'saga' });
    await publish('saga', { country }, attributes);
  }
  await awaited('sagas/list', /("problems".*){3}/);
}

/** Simulates the participants' replies for an order whose card is declined. */
async function compensateSaga(toolkit: Toolkit): Promise<void> {
  const { publish, awaited } = callsTo(toolkit);
  const { control, project } = toolkit.addresses;
  await fetch(`${control}/v1/projects/${project}/topics/shop`, {
    method: 'PUT',
    headers: { 'content-type': 'application/json' },
    body: '{}',
  });
  const order = { cents: 4_900 };
  await publish('saga', order, sagas[1].start('order-10', order, { topic: 'saga' }).attributes);
  const replies = [
    ['reserve-stock', 'do', 'done', { warehouse: 'north' }],
    ['book-courier', 'do', 'done', { parcel: 'P-204' }],
    ['charge-card', 'do', 'refused', {}],
    ['book-courier', 'undo', 'undone', {}],
    ['reserve-stock', 'undo', 'undone', {}],
  ] as const;
  const list = 'sagas/list?state=all&saga=place-order';
  for (const [sagaStep, sagaAction, sagaOutcome, reply] of replies) {
    await awaited(list, new RegExp(`(waiting for|Undoing) ${sagaStep}`));
    await publish('saga', reply, {
      saga: 'place-order',
      sagaId: 'order-10',
      sagaStep,
      sagaAction,
      sagaOutcome,
      sagaAttempt: '1',
      ...(sagaOutcome === 'refused' && { sagaCode: 'CARD_DECLINED' }),
      dedupId: `${sagaStep}-${sagaOutcome}`,
    });
  }
  await awaited(list, /"state":"compensated"/);
}

async function failJobs(toolkit: Toolkit): Promise<void> {
  const pool = new Pool({ connectionString: toolkit.addresses.postgres });
  const store = postgresJobs(pool, { log: silent });
  const failing = (code: string, text: string) => async () => deadLetter(new PermanentError(code, text));
  const handle = {
    receipt: failing('MAILBOX_UNKNOWN', 'the mail server answered 550'),
    invoice: failing('TEMPLATE_MISSING', 'there is no template invoice-v3'),
  };
  await store.submit(
    ['receipt', 'invoice', 'invoice'].map((kind, index) => ({
      role: 'mail',
      kind,
      payload: { order: index + 21 },
    })),
  );
  const running = worker(store, { mail: { runTimeout: '5m', handle } }, { log: silent });
  try {
    await callsTo(toolkit).awaited('jobs/list', /("diedMs".*){3}/);
  } finally {
    await running.stop();
    await pool.end();
  }
}

/** Writes outbox rows that violate their topic's schema. */
async function refuseOutboxRows(toolkit: Toolkit): Promise<void> {
  const { call, awaited } = callsTo(toolkit);
  const { control, project: projectId, firestore: host } = toolkit.addresses;
  const project = `projects/${projectId}`;
  const record = { type: 'record', name: 'Invoice', fields: [{ name: 'cents', type: 'long' }] };
  await call(`/v1/${project}/schemas?schemaId=invoice`, { type: 'AVRO', definition: JSON.stringify(record) });
  await fetch(`${control}/v1/${project}/topics/invoices`, {
    method: 'PUT',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ schemaSettings: { schema: `${project}/schemas/invoice`, encoding: 'JSON' } }),
  });
  // Without `universeDomain`, the client would query a metadata server.
  const firestore = new Firestore({
    projectId,
    host,
    ssl: false,
    clientOptions: { universeDomain: 'googleapis.com' },
  });
  const box = outbox(firestoreOutbox(firestore));
  const row = { topic: 'invoices', data: Buffer.from('{"cents":"twelve"}'), attributes: {} };
  for (const slot of [{ sequenceKey: 'account-3' }, { sequenceKey: 'account-8' }, {}])
    await firestore.runTransaction(async (transaction) => (await box.reserve(transaction, slot)).add(row));
  await firestore.terminate();
  // The sweep skips recent rows, because their writer may still publish them.
  await toolkit.clock.advance(120_000);
  await awaited('outbox/status', /("code".*){3}/);
}
