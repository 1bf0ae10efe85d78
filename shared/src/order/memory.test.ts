import { systemClock } from '../core/clock.ts';
import { streamStoreContract } from '../contracts/order/store.ts';
import { deliveryContract } from '../contracts/order/delivery.ts';
import { memoryStreams } from './memory.ts';

const close = async (): Promise<void> => undefined;

for (const contract of [streamStoreContract, deliveryContract]) {
  contract('memory', async () => ({ store: memoryStreams({ clock: systemClock() }), close }));
}
