/** Three published samples, rewritten with the same calls in the same order. README.md links to the originals. */
import { type Doubles, effect, type PlainHandler } from 'pubsub-guarantees/testing';

/** Each method is one transaction. */
export function flightTables(pending: readonly number[] = []) {
  const rows = new Set(pending);
  let last = pending.length;
  return {
    saveWithOutboxRow: async (_flight: string) => void rows.add((last += 1)),
    outboxRows: async () => [...rows],
    deleteRows: async (ids: readonly number[]) => ids.forEach((id) => rows.delete(id)),
  };
}

function leaseTable() {
  const records = new Map<string, number | 'sent'>();
  return {
    async acquire(id: string, nowMs: number) {
      const record = records.get(id) ?? 0;
      if (record === 'sent') return record;
      if (nowMs < record) return 'taken';
      records.set(id, nowMs + 60_000);
      return 'acquired';
    },
    markSent: async (id: string) => void records.set(id, 'sent'),
  };
}

type Sender = Readonly<{ send(key: string): Promise<void> }>;

export const effects = {
  mail: effect<Sender>(),
  service: effect<Sender>({ idempotentBy: (key) => key }),
  queue: effect<Sender>({ idempotentBy: (key) => key }),
  flights: effect({ fake: flightTables, reads: ['outboxRows'] }),
  leases: effect({ fake: leaseTable }),
};

type Services = Doubles<typeof effects>;

// #region windowed
export function windowed({ service }: Services): PlainHandler {
  const seenUntil = new Map<string, number>();
  return async (message, { now }) => {
    const tag = message.data.toString();
    if (now() < (seenUntil.get(tag) ?? 0)) return;
    seenUntil.set(tag, now() + 60_000);
    await service.send(message.id);
  };
}
// #endregion

// #region forward
export async function forward({ flights, queue }: Services): Promise<void> {
  const rows = await flights.outboxRows();
  if (rows.length === 0) return;
  for (const id of rows) await queue.send(`row ${id}`);
  await flights.deleteRows(rows);
}
// #endregion

// #region booking
export const booking =
  ({ flights }: Services): PlainHandler =>
  async (request) => {
    await flights.saveWithOutboxRow(request.data.toString());
  };
// #endregion

// #region leased
export const leased =
  ({ leases, mail, service }: Services): PlainHandler =>
  async ({ id }, { now }) => {
    const lease = await leases.acquire(id, now());
    if (lease === 'taken') throw new Error('another execution has the lease');
    if (lease === 'acquired') {
      await mail.send('buyer');
      await leases.markSent(id);
    }
    await service.send(id);
  };
// #endregion
