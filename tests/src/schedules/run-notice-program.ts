/** Runs a program of notice-programs.ts with the real stages, republisher, sweep, Desk and worker, on stores in memory. */
import { contextFor } from '#shared/core/context.ts';
import { PermanentError } from '#shared/core/errors.ts';
import type { Middleware } from '#shared/core/handler.ts';
import { silent as log } from '#shared/core/log.ts';
import type { Attributes, Message, OutgoingMessage } from '#shared/core/message.ts';
import { ack } from '#shared/core/outcome.ts';
import { handlerAttributeCheck, MIDDLEWARE_REMEDIES } from '#shared/attributes/check.ts';
import { deadLettering } from '#shared/dead-letter/dead-lettering.ts';
import { delay } from '#shared/delay/delay.ts';
import { createRepublish } from '#shared/delay/republish.ts';
import { sweepPlans } from '#shared/desk/actions/plan-engine.ts';
import type { PlanReport } from '#shared/desk/actions/plan-report.ts';
import type { Desk } from '#shared/desk/core/desk.ts';
import { keepDeadLetters } from '#shared/desk/dead-letters/store-dead-letters.ts';
import { perform } from '#shared/desk/perform.ts';
import { withScheduleChanges } from '#shared/desk/schedule-changes.ts';
import { deskWorld, EDITOR, topicOf } from '#shared/fixtures/desk-world.ts';
import { guarded } from '#shared/guarded.ts';
import { sweepAtMs } from '#shared/schedules/entry.ts';
import type { Ledger } from '#shared/schedules/ledger.ts';
import { memoryLedger } from '#shared/schedules/memory.ts';
import { sweepSchedules } from '#shared/schedules/sweep.ts';
import { START_MS } from '#shared/testing/virtual-clock.ts';
import {
  actionMsOf,
  type Change,
  deliveryMsOf,
  type DeskAction,
  LAST_MINUTE,
  MINUTE_MS,
  type Program,
  publishMsOf,
  SWEEP_OFFSET_MS,
} from './notice-programs.ts';

/** The behavior that a mutant replaces. */
export type Way = Readonly<{
  /** What the worker receives. */
  pushed?: (message: Message) => Message;
  wrapConsumerLedger?: (ledger: Ledger) => Ledger;
  wrapWorkerLedger?: (ledger: Ledger) => Ledger;
  /** The republisher's ledger. */
  wrapLedger?: (ledger: Ledger) => Ledger;
}>;

/** A published reminder. `occurrenceMs` is its cron time, if it recurs. Times count from the program's start. */
export type Arrival = Readonly<{ index: number; atMs: number; dueMs: number; occurrenceMs: number }>;

export type History = Readonly<{
  arrivals: readonly Arrival[];
  /** The indexes of the actions whose dry run included their schedule. */
  appliedActions: ReadonlySet<number>;
  /** The indexes of the changes that the consumer has dead-lettered. */
  rejectedChanges: ReadonlySet<number>;
}>;

const CONSUMER = 'shop';
const DEAD_LETTER_TOPIC = topicOf(`${CONSUMER}-dead-letters`);
const DAY_MS = 86_400_000;
/** Each minute, and then each day for longer than notices are kept. */
const SWEEP_TIMES_MS = [
  ...Array.from({ length: LAST_MINUTE + 60 }, (_, minute) => minute * MINUTE_MS + SWEEP_OFFSET_MS),
  ...Array.from({ length: 40 }, (_, day) => (day + 1) * DAY_MS),
];
const OVERSIZED_BYTES = 110_000;

const subscriptionOf = (id: string): string => `projects/p/subscriptions/${id}`;
const isoOf = (ms: number): string => new Date(START_MS + ms).toISOString();
const msOf = (text = ''): number => Date.parse(text) - START_MS;

function attributesOf({ key, request, flaw, stampAge }: Change, publishMs: number): Attributes {
  return {
    scheduleKey: key,
    ...(request.kind === 'cancel' && { [flaw === 'misspelled' ? 'Cancel' : 'cancel']: 'true' }),
    ...(request.kind === 'set' && { deliverAt: isoOf(request.due * MINUTE_MS) }),
    ...(request.kind === 'repeat' && {
      scheduleCron: `*/${request.every} * * * *`,
      scheduleUntil: isoOf(request.end * MINUTE_MS),
      ...(request.start !== undefined && { deliverAt: isoOf(request.start * MINUTE_MS) }),
    }),
    ...(stampAge !== undefined && { originPublishTime: isoOf(publishMs - stampAge * MINUTE_MS) }),
    ...(flaw === 'invalid' && { cancel: 'perhaps' }),
    ...(flaw === 'misspelled' && request.kind === 'set' && { schedule_cron: '0 * * * *' }),
    ...(flaw === 'misspelled' && request.kind === 'repeat' && { schedule_time_zone: 'Asia/Tokyo' }),
    ...(flaw === 'unforeseen' && { tenant: 'unknown' }),
  };
}

const checkTenant: Middleware = (next) => {
  const checkAttributes = handlerAttributeCheck({
    once: true,
    later: true,
    inOrder: false,
    remedies: MIDDLEWARE_REMEDIES,
  })(next);
  return async (message, context) => {
    if ('tenant' in message.attributes) throw new PermanentError('UNKNOWN_TENANT', 'No such tenant.');
    return checkAttributes(message, context);
  };
};

export async function runNoticeProgram(way: Way, { changes, actions }: Program): Promise<History> {
  const { clock, queue, payloads, desk: baseDesk, contextOf } = deskWorld();
  const ledger = memoryLedger({ clock, shards: 1 });
  const deskOn = (store: Ledger): Desk => ({
    ...baseDesk,
    storesOf: (owner) => ({ ...baseDesk.storesOf(owner), ledger: store }),
  });
  const desk = deskOn(ledger);
  const history = {
    arrivals: [] as Arrival[],
    appliedActions: new Set<number>(),
    rejectedChanges: new Set<number>(),
  };
  const failures: unknown[] = [];
  const at = (atMs: number, work: () => Promise<unknown>): void =>
    void clock.after(atMs - clock.monotonic(), () => void work().catch((error) => failures.push(error)));
  let messageCount = 0;
  const messageOf = (data: Uint8Array, attributes: Attributes): Message => ({
    id: String(1_000 + (messageCount += 1)),
    data: Buffer.from(data),
    attributes,
    publishTime: new Date(clock.now()),
  });

  const worker = withScheduleChanges(deskOn(way.wrapWorkerLedger?.(ledger) ?? ledger), keepDeadLetters(desk));
  const pushToWorker = (message: Message, suffix: string, lag: number): void =>
    at(deliveryMsOf(clock.monotonic(), lag), async () => {
      const delivery = { ...message, subscription: subscriptionOf(`${CONSUMER}-${suffix}`) };
      const outcome = await worker(
        way.pushed?.(delivery) ?? delivery,
        contextFor(clock, { consumer: CONSUMER, log }),
      );
      if (outcome.kind !== 'ack') throw outcome.error;
    });

  const publisher = {
    async publish({ topic, data, attributes }: OutgoingMessage): Promise<string> {
      const message = messageOf(data, attributes);
      const index = Number.parseInt(message.data.toString());
      if (topic === DEAD_LETTER_TOPIC) {
        history.rejectedChanges.add(index);
        pushToWorker(message, 'dead-letters', changes[index]?.deadLetterLag ?? 0);
      } else {
        const [dueMs, occurrenceMs] = [attributes['deliveredAfter'], attributes['originPublishTime']];
        const times = { atMs: clock.monotonic(), dueMs: msOf(dueMs), occurrenceMs: msOf(occurrenceMs) };
        history.arrivals.push({ index, ...times });
      }
      return message.id;
    },
  };
  const consumer = guarded(async () => ack(), {
    publisher,
    deadLetterTopic: DEAD_LETTER_TOPIC,
    attributes: checkTenant,
    later: delay(queue, {
      clock,
      topic: topicOf('due'),
      payloads,
      ledger: way.wrapConsumerLedger?.(ledger) ?? ledger,
    }),
  });
  const republish = createRepublish(
    { publisher, queue, deadLetters: deadLettering(publisher, DEAD_LETTER_TOPIC) },
    { clock, log, payloads, allowedTopics: [topicOf('due')], ledger: way.wrapLedger?.(ledger) ?? ledger },
    0,
  );
  queue.dispatchTo(({ body, scheduleTimeMs: etaMs }, retryCount) => republish({ body, etaMs, retryCount }));

  const publish = async (change: Change, index: number): Promise<void> => {
    const publishMs = clock.monotonic();
    const data = Buffer.from(String(index).padEnd(change.flaw === 'oversized' ? OVERSIZED_BYTES : 0));
    const message = messageOf(data, attributesOf(change, publishMs));
    for (const lag of change.workerLags) pushToWorker(message, 'schedule-changes', lag);
    for (const lag of change.consumerLags)
      at(deliveryMsOf(publishMs, lag), () =>
        consumer({ ...message, subscription: subscriptionOf(CONSUMER) }, contextOf(CONSUMER)),
      );
    if (change.consumerLags.length > 0) return;
    const givenUp = messageOf(data, {
      ...message.attributes,
      CloudPubSubDeadLetterSourceSubscription: CONSUMER,
      CloudPubSubDeadLetterSourceTopicPublishTime: message.publishTime.toISOString(),
    });
    pushToWorker(givenUp, 'dead-letters', change.deadLetterLag);
  };
  const act = async ({ key, minute, kind, after }: DeskAction, index: number): Promise<void> => {
    const newTime = kind === 'move' && { to: isoOf((minute + after) * MINUTE_MS) };
    const input = { consumer: CONSUMER, keys: [key], ...newTime };
    const { id, counts } = (await perform(desk, EDITOR, `schedules ${kind}`, input)).result as PlanReport;
    if (counts.pending === 0) return;
    history.appliedActions.add(index);
    await perform(desk, EDITOR, 'plans apply', { id, reason: 'test' });
    await sweepPlans(desk, contextOf('desk'));
  };
  changes.forEach((change, index) => at(publishMsOf(change, index), () => publish(change, index)));
  actions.forEach((action, index) => at(actionMsOf(action, index), () => act(action, index)));

  const sweep = sweepSchedules(ledger, queue, { clock });
  for (const atMs of SWEEP_TIMES_MS) {
    await clock.advance(atMs - clock.monotonic());
    // An idle sweep would take most of the run time.
    const dueTimes = [...ledger.entries().values()].map(
      (entry) => sweepAtMs(entry, ledger.times) ?? Infinity,
    );
    if (Math.min(...dueTimes) <= clock.now()) await sweep(contextOf(CONSUMER));
  }
  if (failures.length > 0) throw failures[0];
  return history;
}
