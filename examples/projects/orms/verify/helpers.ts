import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Outcome, outgoing } from 'pubsub-guarantees';
import { pool } from './pool.ts';

export const column = async (text: string) => (await pool.query({ text, rowMode: 'array' })).rows.flat();
/** The numbers of orders, outbox rows and jobs. */
export const counts = () =>
  column(
    `select ${['orders', 'outbox.outbox_row', 'jobs.job'].map((table) => `(select count(*)::int from ${table})`)}`,
  );
export const message = (data: string) => outgoing('orders', { data, dedupId: data });
export const retryCode = (outcome: Outcome) =>
  outcome.kind === 'retry' && (outcome.error as { code?: string }).code;

export async function until(isDone: () => boolean | Promise<boolean>): Promise<void> {
  for (let tries = 1; !(await isDone()); tries += 1) {
    assert.ok(tries < 3_000, 'the condition never held');
    await sleep(20);
  }
}
