/** Wraps each mutant from the simulations in a test kit stage with a trivial handler. */
import { sleep } from '#shared/core/clock.ts';
import type { Handler } from '#shared/core/handler.ts';
import { orderedDelivery } from '#shared/order/in-order.ts';
import { ack } from '#shared/core/outcome.ts';
import { effect } from '#shared/testing/explore/effect.ts';
import { createCaseRunner } from '#shared/testing/explore/explore.ts';
import type { CaseRunner } from '#shared/testing/explore/search.ts';
import { inOrderStage } from '#shared/testing/explore/stages/in-order.ts';
import { laterStage } from '#shared/testing/explore/stages/later.ts';
import { onceStage } from '#shared/testing/explore/stages/once.ts';
import { createOutboxStage } from '#shared/testing/explore/stages/outbox.ts';
import { mutants as ofOnce } from '../dedup/mutants.ts';
import { asBuilt as onceAsBuilt } from '../dedup/play.ts';
import * as ofOrder from '../order/mutation.ts';
import { mutants as ofOutbox } from '../outbox/mutants.ts';
import { asBuilt as outboxAsBuilt } from '../outbox/play.ts';
import { mutants as ofSchedules } from '../schedules/mutants.ts';
import type { Way as SchedulesWay } from '../schedules/run-program.ts';

type Card = Readonly<{ charge(key: string): Promise<void> }>;

const effects = { card: effect<Card>({ idempotentBy: (key) => key }) };
const charging =
  ({ card }: { card: Card }): Handler =>
  async ({ data }) => {
    await card.charge(data.toString());
    return ack();
  };

/** The handler's duration. It is longer than a lease, so that the lease must be renewed. */
const WORK_MS = 40_000;

const once = (way: typeof onceAsBuilt): CaseRunner =>
  createCaseRunner(onceStage(way), {
    effects,
    handler:
      ({ card }, { clock }) =>
      async (message, { signal }) => {
        await sleep(clock, WORK_MS, signal);
        signal.throwIfAborted();
        await card.charge(message.id);
        signal.throwIfAborted();
        return ack();
      },
    messages: [{ data: 'order', dedupId: 'order-1' }],
  });

function inOrder(mutation: ofOrder.Mutation): CaseRunner {
  const { outcome = (same) => same } = mutation;
  const stage = inOrderStage((store, options) => {
    const built = orderedDelivery(mutation.store?.(store) ?? store, { ...options, ...mutation.options });
    const middleware = (next: Handler): Handler => {
      const ordered = built.middleware(next);
      return (message, context) => ordered(message, context).then(outcome);
    };
    return { ...built, middleware };
  });
  return createCaseRunner(stage, {
    effects,
    handler: (given, { clock }) => mutation.handler?.(charging(given), clock) ?? charging(given),
    messages: [3, 2, 1].map((sequence) => ({ data: `step ${sequence}`, sequence, sequenceKey: 'parcel' })),
  });
}

function outbox(way: typeof outboxAsBuilt): CaseRunner {
  const stage = createOutboxStage((parts) => {
    const { pass, add } = way.start(parts);
    return { sweep: ({ signal }) => pass(signal), given: { add } };
  });
  return createCaseRunner(stage, {
    handler:
      () =>
      async ({ id }, { add }) =>
        (await add([id], { id, sequenceKey: 'customer' }, true)).afterCommit(),
    messages: [{ data: 'first' }, { data: 'second' }],
  });
}

function later({ wrapQueue, wrapLedger, received }: SchedulesWay): CaseRunner {
  const built = laterStage(({ queue, ledger }) => ({
    queue: wrapQueue?.(queue) ?? queue,
    ledger: { ...ledger, ...wrapLedger?.(ledger, async () => {}) },
  }));
  const stage: typeof built = {
    open(ground) {
      const opened = built.open(ground);
      const start: typeof opened.start = (machine, ...rest) => {
        const service = opened.start(machine, ...rest);
        return {
          ...service,
          deliver: (message, settle) =>
            service.deliver(received?.(message, machine.clock.now()) ?? message, settle),
        };
      };
      return { ...opened, start };
    },
  };
  return createCaseRunner(stage, {
    effects,
    handler: charging,
    messages: [
      { data: 'replaced', scheduleKey: 'call', delay: '3m' },
      { data: 'moved', scheduleKey: 'call', delay: '4m' },
    ],
    // The limit is five minutes after the due time. Two process stalls stay within it, but a task that the sweep must
    // recreate does not.
    invariants: {
      'the last one comes in time': ({ effects: { card } }) =>
        card.applied.some(({ args, atMs }) => args[0] === 'moved' && atMs < 540_000),
    },
  });
}

type Capability = Readonly<{
  asBuilt: CaseRunner;
  mutants: readonly Readonly<{ name: string; level: CaseRunner }>[];
}>;

const capability = <Way>(
  level: (way: Way) => CaseRunner,
  asBuilt: Way,
  mutants: readonly Readonly<{ name: string; way: Way }>[],
) => ({
  asBuilt: level(asBuilt),
  mutants: mutants.map(({ name, way }) => ({ name, level: level(way) })),
});

export const CAPABILITIES: Readonly<Record<string, Capability>> = {
  once: capability(once, onceAsBuilt, ofOnce),
  inOrder: capability(
    inOrder,
    {},
    Object.entries(ofOrder).map(([name, way]) => ({ name, way })),
  ),
  outbox: capability(outbox, outboxAsBuilt, ofOutbox),
  later: capability(later, {}, ofSchedules),
};
