/** The state that all processes of a simulation share. */
import type { MemoryStreams } from '#shared/order/memory.ts';
import type { PayloadStore } from '#shared/payload/payload-store.ts';
import type { Random } from '#shared/testing/engine/random.ts';
import type { VirtualClock } from '#shared/testing/virtual-clock.ts';
import type { Recording } from './checking-handler.ts';
import type { Faults } from './drawn-faults.ts';
import type { Mutation } from './mutation.ts';
import type { Schedule } from './schedule.ts';
import type { Sent, Traffic } from './traffic.ts';

export type World = Readonly<{
  plan: Schedule;
  mutation: Mutation;
  random: Random;
  clock: VirtualClock;
  store: MemoryStreams;
  payloads: PayloadStore;
  recording: Recording;
  traffic: Traffic;
  faults: Faults;
  deadLettered: Set<string>;
  deliver(sent: Sent): void;
  /** Schedules a wake-up for the key. */
  wake(key: string, atMs: number): void;
}>;
