/** `consumer.ts CLIENT COUNT [POINT]` redelivers COUNT messages until each is acknowledged, or kills itself at POINT. */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { ack, outgoing } from 'pubsub-guarantees';
import { inbox } from 'pubsub-guarantees/dedup';
import { postgresInbox } from 'pubsub-guarantees/dedup/postgres-inbox';
import { loadClient } from './client.ts';
import { deliverOnce } from './delivery.ts';
import { pool } from './pool.ts';
import { publisher, rows } from './stores.ts';

const [name = '', count, killPoint] = process.argv.slice(2);
const client = await loadClient(name);

// The process is killed when the third message reaches the kill point, while three other messages are at arbitrary
// points.
let visits = 0;
function reach(point: string): void {
  if (point === killPoint && ++visits === 3) process.kill(process.pid, 'SIGKILL');
}

const store = postgresInbox(pool, {
  outbox: rows,
  transaction: (run) =>
    client.transaction(async (tx) => {
      const result = await run(tx);
      reach('recorded');
      return result;
    }),
});
const handler = inbox(store, { publisher, lease: '1s' })(async (message, { transaction, afterCommit }) => {
  // Use a unique ID, so that no constraint can hide a duplicate effect.
  await client.insert(transaction, `${message.id} ${randomUUID()}`);
  reach('written');
  afterCommit(() => reach('committed'));
  return ack('handled', [outgoing('orders', { data: message.id })]);
});

const waiting = Array.from({ length: Number(count) }, (_, index) => `m${index}`);
async function work(): Promise<void> {
  for (let id = waiting.shift(); id !== undefined; id = waiting.shift()) {
    if ((await deliverOnce(handler, id)).kind === 'ack') continue;
    waiting.push(id);
    await sleep(100);
  }
}
await Promise.all([work(), work(), work(), work()]);
process.exit(0);
