import { systemClock } from '../../core/clock.ts';
import { outboxContract } from '../../contracts/outbox/store.ts';
import { memoryOutbox, type MemoryOutboxTransaction } from './index.ts';

outboxContract<MemoryOutboxTransaction>('memory', async () => {
  const store = memoryOutbox({ clock: systemClock(), maxAttempts: 50 });
  return { store, transact: (work) => store.transact(work), close: async () => {} };
});
