/** The parts that every feature of one app shares. */
import type { Log } from '../core/log.ts';
import type { Background } from './background.ts';
import type { Stores } from './firestore-stores.ts';
import type { Transport } from './pubsub-transport.ts';
import type { Settings } from './settings.ts';
import type { StoreClients } from './store-clients.ts';
import type { AppClock } from './time.ts';

export type Services = Readonly<{
  settings: Settings;
  clock: AppClock;
  log: Log;
  transport: Transport;
  stores: Stores;
  clients: StoreClients;
  background: Background;
}>;
