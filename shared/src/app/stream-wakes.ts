/** Requests and runs the wake-ups of one ordered subscriber: as Cloud Tasks under push, and on timers under pull. */
import { Slots } from '../async/slots.ts';
import { WAKE_CONCURRENCY } from '../config/index.ts';
import { type StreamWake, type WakeStream, wakeTasks } from '../order/wake.ts';
import type { Task } from './background.ts';
import { isBilledPerRequest } from './placement.ts';
import type { Services } from './services.ts';
import type { StreamTimes } from './time-limits.ts';

type StreamWakes = Readonly<{
  /** The option `wake` of `orderedDelivery`. */
  request: (stream: WakeStream, atMs: number) => void | Promise<void>;
  taskFor: (stream: WakeStream) => Task;
  /** Ends the waits of the wake-ups that have not started. */
  stop(): void;
}>;

type WakeOptions = StreamTimes & Readonly<{ consumer: string; concurrency: number; wakeStream: StreamWake }>;

export function streamWakes(
  { settings, clock, log, transport, background }: Services,
  { consumer, concurrency, wakeMs, turnWaitMs, wakeStream }: WakeOptions,
): StreamWakes {
  // A stream that waits for a handler's slot keeps writing its lease, but a wake-up that waits for a turn costs nothing.
  // There are more turns than slots, so that a stream is ready whenever a slot becomes free.
  const turnCount = 2 * concurrency;
  const turns = new Slots(turnCount);
  const timerSlots = new Slots(Math.max(WAKE_CONCURRENCY.min, turnCount));
  const queuedStreams = new Set<string>();
  const taskName = { consumer, name: 'stream retry' };

  const taskFor = (stream: WakeStream): Task => ({
    ...taskName,
    timeoutMs: turnWaitMs + wakeMs,
    async run(context) {
      const hasTurn = turns.tryTake() || (await turns.waitUpTo(clock, turnWaitMs, context.signal));
      try {
        await wakeStream(stream, {
          ...context,
          deadline: Math.min(context.deadline, clock.monotonic() + wakeMs),
        });
      } finally {
        if (hasTurn) turns.free();
      }
    },
  });

  /** Every sweep requests a wake-up for each due stream, so a stream gets only one place in the queue. */
  async function runQueued(stream: WakeStream): Promise<void> {
    const id = JSON.stringify([stream.source, stream.key]);
    if (queuedStreams.has(id)) return;
    queuedStreams.add(id);
    const hasSlot = timerSlots.tryTake() || (await timerSlots.wait());
    queuedStreams.delete(id);
    if (hasSlot) await background.run(taskFor(stream)).finally(() => timerSlots.free());
  }

  const queue = isBilledPerRequest(settings) ? transport.wakeQueue() : undefined;
  return {
    request: queue
      ? wakeTasks(queue, { consumer, clock, log }).wake
      : (stream, atMs) => background.runAt(atMs, { ...taskName, run: () => runQueued(stream) }),
    taskFor,
    stop() {
      turns.close();
      timerSlots.close();
    },
  };
}
