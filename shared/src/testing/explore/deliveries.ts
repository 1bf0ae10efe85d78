/**
 * The simulated subscription. Like Pub/Sub, it delivers each message until it is acknowledged. It redelivers a nacked
 * message with backoff, an unanswered message after the ack deadline, and any message 30 s after its process dies.
 */
import { sleep } from '../../core/clock.ts';
import { codeOf, textOf, TransientError } from '../../core/errors.ts';
import type { Message } from '../../core/message.ts';
import type { Outcome } from '../../core/outcome.ts';
import { exponentialBackoffMs } from '../../async/backoff.ts';
import { settle } from '../../receive/settle.ts';
import type { SimulatedProcess } from './machine.ts';
import type { RunObserver } from './observed.ts';
import { DELIVERY, type Activity, type RunState } from './world.ts';

/**
 * A process's response to a message. A handler that acknowledges while it is still running calls `settleNow`, and its
 * return value is then ignored.
 */
export type Deliver = (message: Message, settleNow: (outcome: Outcome) => void) => Promise<Outcome>;

/** A simulated process and its delivery function. */
export type RunningProcess = Readonly<{ machine: SimulatedProcess; deliver: Deliver }>;

export type Subscription = Readonly<{
  /**
   * Adds a message, which is delivered until it is acknowledged. `index` is its position among the incoming messages.
   */
  receive(message: Message, index: number, afterMs: number): void;
  /** Returns whether all messages are acknowledged and all duplicate deliveries have finished. */
  isEmpty(): boolean;
}>;

export type SubscriptionParts = Readonly<{
  world: RunState;
  observed: RunObserver;
  /** Returns a process for a delivery, avoiding `processToAvoid` if possible. */
  pick(processToAvoid?: SimulatedProcess): RunningProcess;
  /** Whether messages can overtake each other. */
  canOvertake: boolean;
}>;

/** Longer than a lease of 30 s, so that a redelivery can take over the lease. */
const ACK_DEADLINE_MS = 60_000;
const REDELIVERY_AFTER_CRASH_MS = 30_000;
const NACK_BACKOFF = { minMs: 10_000, maxMs: 600_000 };
/** The delay of a message that is overtaken by all the others. */
const LATE_ARRIVAL_DELAY_MS = 15_000;

export function subscription({ world, observed, pick, canOvertake }: SubscriptionParts): Subscription {
  const { clock } = world;
  const ackedMessages = new Set<Message>();
  let activeDeliveries = 0;
  const arrivalActivity: Activity = {
    label: 'subscription',
    suffix: '',
    message: undefined,
    counts: new Map(),
  };

  /** Runs one delivery. Resolves when its outcome is known or it has timed out. */
  const attemptDelivery = (
    message: Message,
    index: number,
    processToAvoid: SimulatedProcess | undefined,
  ): Promise<'answered' | 'unanswered'> =>
    new Promise((resolve) => {
      const { machine, deliver } = pick(processToAvoid);
      const activity = world.begin(
        DELIVERY,
        index,
        (afterMs) => void deliverDuplicate(message, index, machine, afterMs),
      );
      let hasEnded = false;
      const endDelivery = (result: 'answered' | 'unanswered'): void => {
        if (hasEnded) return;
        hasEnded = true;
        cancelAckTimer();
        resolve(result);
      };
      const cancelAckTimer = clock.after(ACK_DEADLINE_MS, () => {
        if (!hasEnded) world.say('the ack deadline expires', activity);
        endDelivery('unanswered');
      });
      machine.onDeath(() => {
        if (!hasEnded) clock.after(REDELIVERY_AFTER_CRASH_MS, () => endDelivery('unanswered'));
      });
      let isSettled = false;
      const settleDelivery = async (outcome: Outcome): Promise<void> => {
        if (hasEnded || isSettled) return;
        isSettled = true;
        if (settle(outcome) === 'ack') {
          const ackPromise = acknowledge(machine, message, index, outcome, () => hasEnded);
          await ackPromise.catch(() => undefined);
        } else {
          world.say(`nack: ${'error' in outcome ? reasonOf(outcome.error) : outcome.reason}`);
        }
        endDelivery('answered');
      };
      const runDelivery = async (): Promise<void> =>
        settleDelivery(await deliver(message, (outcome) => void settleDelivery(outcome)));
      void world.within(activity, () => machine.run(runDelivery));
    });

  const acknowledge = (
    simulatedProcess: SimulatedProcess,
    message: Message,
    index: number,
    outcome: Outcome,
    isLate: () => boolean,
  ): Promise<void> =>
    simulatedProcess.call({
      name: 'ack',
      kind: 'ack',
      about: () => 'ack',
      async apply() {
        if (isLate()) return;
        ackedMessages.add(message);
        observed.acked(index, outcome);
      },
      answer: () =>
        outcome.kind === 'ack'
          ? outcome.reason
          : `dead letter ${codeOf('error' in outcome && outcome.error)}`,
    });

  const deliverUntilAcked = async (message: Message, index: number): Promise<void> => {
    for (let attempts = 1; !ackedMessages.has(message); attempts += 1) {
      const result = await attemptDelivery(message, index, undefined);
      if (ackedMessages.has(message)) return;
      if (result === 'answered') await sleep(clock, exponentialBackoffMs(attempts, NACK_BACKOFF));
    }
  };
  /** Delivers the message one extra time, because Pub/Sub delivers at least once. */
  const deliverDuplicate = async (
    message: Message,
    index: number,
    processToAvoid: SimulatedProcess,
    afterMs: number,
  ): Promise<void> => {
    activeDeliveries += 1;
    if (afterMs > 0) await sleep(clock, afterMs);
    await attemptDelivery(message, index, processToAvoid);
    activeDeliveries -= 1;
  };

  return {
    receive(message, index, afterMs) {
      activeDeliveries += 1;
      const simulateArrival = async (): Promise<void> => {
        await sleep(clock, afterMs);
        const fault = canOvertake
          ? world.within(arrivalActivity, () => world.step('message', 'message')).fault
          : undefined;
        if (fault === 'late') {
          world.say(`✗ message ${index + 1} arrives after all the others`, arrivalActivity);
          await sleep(clock, LATE_ARRIVAL_DELAY_MS);
        }
        await deliverUntilAcked(message, index);
        activeDeliveries -= 1;
      };
      void simulateArrival();
    },
    isEmpty: () => activeDeliveries === 0,
  };
}

/** An error from outside the toolkit may be a bug in the handler, so its message is included as well as its name. */
const reasonOf = (error: unknown): string =>
  error instanceof TransientError ? error.code : `${codeOf(error)}: ${textOf(error)}`;
