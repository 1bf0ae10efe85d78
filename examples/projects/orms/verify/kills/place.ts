/** `place.ts DATABASE COUNT` places the orders that do not exist yet, and prints each ID before its transaction. */
import { openDatabase } from './database.ts';

const [name = '', count] = process.argv.slice(2);
const database = await openDatabase(name);
const app = database.createApp();

const placed = new Set(await database.ids());
const waiting = Array.from({ length: Number(count) }, (_, index) => `order-${index}`).filter(
  (id) => !placed.has(id),
);

async function work(): Promise<void> {
  for (let id = waiting.shift(); id !== undefined; id = waiting.shift()) await place(id);
}

async function place(id: string): Promise<void> {
  console.log(id);
  try {
    await app.transaction(async (transaction) => {
      await database.insert(transaction, id);
      // The message has no `dedupId` of its own, so publishing an order twice would give it two invoices.
      await app.publish('orders', id, { transaction });
    });
  } catch (error) {
    // The previous process may have sent this order's commit just before it was killed.
    if (!(await database.ids()).includes(id)) throw error;
  }
}

await Promise.all([work(), work(), work(), work()]);
await app.close();
process.exit(0);
