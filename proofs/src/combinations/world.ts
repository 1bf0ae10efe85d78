/** The state that the processes of one schedule share: time, randomness, the stores, and a record of what happened. */
import { memoryDocuments } from '../../../shared/src/dedup/memory.ts';
import { memoryLatest } from '../../../shared/src/policies/latest/memory.ts';
import { randomFrom } from '../../../shared/src/testing/engine/random.ts';
import {
  memoryLedger,
  memoryPayloads,
  memoryStreams,
  memoryTasks,
  virtualClock,
} from '../../../shared/src/testing/index.ts';

/** An observation from outside the library. The invariants read nothing else. */
export type Fact = Readonly<{
  atMs: number;
  kind: /** The change reached the consumer's source topic. `detail` is the message ID. */
    | 'published'
    /** `detail` is the message ID. */
    | 'delivered'
    /** `detail` is the outcome's reason. */
    | 'acked'
    | 'nacked'
    /** The handler started, or a function's message reached its target topic. */
    | 'started'
    | 'completed'
    | 'failed'
    /** `detail` is the reason. */
    | 'dead letter'
    /** `detail` is the class of Desk's dry run. */
    | 'predicted'
    | 'resent'
    | 'fault';
  consumer: string;
  change?: string | undefined;
  process?: string;
  detail?: string;
}>;

export type World = ReturnType<typeof createWorld>;

export function createWorld(seed: number) {
  const clock = virtualClock();
  const random = randomFrom(seed);
  const facts: Fact[] = [];
  let isCalm = false;
  return {
    clock,
    random,
    facts,
    stores: {
      claims: memoryDocuments({ clock }),
      latest: memoryLatest({ clock }),
      streams: memoryStreams({ clock }),
      // Every sweep reads every shard, and sweeps would take most of a schedule's time.
      ledger: memoryLedger({ clock, shards: 1 }),
      payloads: memoryPayloads({ clock }),
      tasks: memoryTasks({ clock }),
    },
    record: (fact: Omit<Fact, 'atMs'>): void => void facts.push({ atMs: clock.monotonic(), ...fact }),
    /** Decides whether a fault with this probability happens now. */
    goesWrong: (probability: number): boolean => !isCalm && random.chance(probability),
    endFaults(): void {
      isCalm = true;
    },
  };
}
