/** Runs a schedule in virtual time: three processes with `once`, a retry schedule and a throttle, and their queue. */
import type { Clock } from '#shared/core/clock.ts';
import { storeUnavailable, TransientError } from '#shared/core/errors.ts';
import type { Handler, Middleware } from '#shared/core/handler.ts';
import type { Attributes } from '#shared/core/message.ts';
import { ack, retry } from '#shared/core/outcome.ts';
import { dedup } from '#shared/dedup/dedup.ts';
import { retryLater } from '#shared/delay/retry-later.ts';
import { aContext, aMessage } from '#shared/fixtures/deliveries.ts';
import { guarded } from '#shared/guarded.ts';
import { expire, memoryThrottle, throttle, type ThrottleStore } from '#shared/policies/index.ts';
import type { ThrottleOptions } from '#shared/policies/throttle.ts';
import { decodeDelayed } from '#shared/tasks/task-body.ts';
import { startProcess } from '#shared/testing/engine/process.ts';
import { memoryClaims, memoryPublisher, memoryTasks, virtualClock } from '#shared/testing/index.ts';
import { plannedDeaths } from '../engine/places.ts';
import { PROCESSES, type Schedule, SLOW_REPLY_MS } from './schedule.ts';

export type Invariant =
  | 'the limit holds'
  | 'every message runs or expires'
  | 'the handler sees no slot'
  // The others hold if nothing goes wrong.
  | 'a message waits with one task and no nack'
  | 'a key starts as soon as its limit allows'
  | 'a message with a slot does not expire';

/** The store, and the middleware of one process. A mutant replaces one of them. */
export type Way = Readonly<{
  server(clock: Clock): ThrottleStore;
  stage(store: ThrottleStore, options: ThrottleOptions): Middleware;
}>;

export const asBuilt: Way = { server: (clock) => memoryThrottle({ clock }), stage: throttle };

const REDELIVERY_MS = 10_000;
const ACK_DEADLINE_MS = 70_000;
const HORIZON_MS = 6 * 3_600_000;

export async function play(way: Way, schedule: Schedule, died?: (place: string) => void) {
  const { limit, burst, expiresAfterMs, floods, trouble } = schedule;
  const clock = virtualClock();
  const [server, tasks, claims] = [way.server(clock), memoryTasks({ clock }), memoryClaims({ clock })];
  const deadLetters = memoryPublisher();
  const deaths = plannedDeaths<string>(trouble?.deaths ?? [], died);
  const faults = [...(trouble?.faults ?? [])];
  const [failures, lostAcks] = [[...(trouble?.failures ?? [])], [...(trouble?.lostAcks ?? [])]];
  const starts: { key: string; atMs: number }[] = [];
  const succeeded = new Set<string>();
  const violations: { invariant: Invariant; text: string }[] = [];
  const check = (invariant: Invariant, holds: boolean, text: string): void => {
    if (!holds) violations.push({ invariant, text });
  };
  const isDown = (name: string): boolean =>
    (trouble?.outages ?? []).some(
      ({ part, atMs, forMs }) =>
        part === name && atMs <= clock.monotonic() && clock.monotonic() < atMs + forMs,
    );

  const startWorker = (index: number) => {
    const process = startProcess(clock, {
      faultOf(request) {
        if (request === 'handler') return undefined;
        return isDown(request === 'take' ? 'store' : 'queue') ? { kind: 'refused' } : faults.shift();
      },
      dies: (request, when) => deaths.dies(`${when} ${request}`),
      lost: (request, how) =>
        request === 'take' ? storeUnavailable(how) : new TransientError('TASK_QUEUE_UNAVAILABLE', how),
    });
    const errorMs = trouble?.clockErrorsMs[index] ?? 0;
    const own = { clock: { ...process.clock, now: () => process.clock.now() + errorMs } };
    const store: ThrottleStore = {
      ...server,
      take: (...args) => process.call('take', () => server.take(...args)),
    };
    const queue = {
      ...tasks,
      create: (task) => process.call('create task', () => tasks.create(task)),
    } as typeof tasks;
    const work: Handler = ({ attributes: { key = '', dedupId = '', throttleSlot } }) =>
      process.call('handler', async () => {
        starts.push({ key, atMs: clock.monotonic() });
        check('the handler sees no slot', throttleSlot === undefined, dedupId);
        if (failures.shift()) return retry(new Error('planned failure'));
        succeeded.add(dedupId);
        return ack();
      });
    const handler = guarded(work, {
      publisher: deadLetters,
      deadLetterTopic: 'dead',
      returnSubscription: 'return',
      retryLater: retryLater(queue, {
        ...own,
        topic: 'projects/p/topics/return',
        after: Array(6).fill('20s'),
      }),
      once: dedup(claims, own),
      ...(expiresAfterMs && { expire: expire({ after: `${expiresAfterMs}ms` }) }),
      throttle: way.stage(store, { ...own, key: 'attribute:key', limit, per: '1m', burst }),
    });
    return { process, handler, ...own };
  };

  const workers = Array.from({ length: PROCESSES }, (_, index) => startWorker(index));
  const counts = { published: 0, deliveries: 0, nacks: 0 };
  const publish = (subscription: string, attributes: Attributes): void => {
    const id = String((counts.published += 1));
    const message = aMessage(id, {
      text: 'data',
      attributes,
      subscription,
      publishTime: new Date(clock.now()),
    });
    const deliver = async (deliveryAttempt: number): Promise<void> => {
      const redeliver = () => void deliver(deliveryAttempt + 1);
      const cancel = clock.after(ACK_DEADLINE_MS, redeliver);
      const index = (counts.deliveries += 1) % PROCESSES;
      const worker = workers[index]?.process.alive() ? workers[index] : (workers[index] = startWorker(index));
      const outcome = await worker.handler({ ...message, deliveryAttempt }, aContext(worker.clock));
      cancel();
      if (outcome.kind === 'retry') counts.nacks += 1;
      if (outcome.kind === 'retry' || lostAcks.shift()) clock.after(REDELIVERY_MS, redeliver);
    };
    void deliver(1);
  };

  tasks.dispatchTo(async ({ body }) => {
    if (isDown('republisher')) return { status: 503 };
    publish('return', decodeDelayed(body).message.attributes);
    return { status: 200 };
  }, REDELIVERY_MS);
  const messages = floods.flatMap(({ key, messages: length, copies, atMs }, flood) =>
    Array.from({ length }, (_, index) => ({ key, copies, atMs, dedupId: `${flood}-${index}` })),
  );
  for (const { key, dedupId, copies, atMs } of messages)
    for (let copy = 0; copy < copies; copy += 1) clock.after(atMs, () => publish('source', { key, dedupId }));
  const intervalMs = 60_000 / limit;
  const copies = messages.reduce((sum, message) => sum + message.copies, 0);
  // While the queue is down, each redelivery wastes a slot, which lengthens the line.
  const wastedPerCopy = (trouble?.outages ?? [])
    .filter(({ part }) => part === 'queue')
    .reduce((sum, { forMs }) => sum + Math.ceil(forMs / REDELIVERY_MS), 0);
  await clock.runToIdle(HORIZON_MS + Math.ceil(copies * wastedPerCopy * intervalMs));

  const expired = deadLetters.published.filter(
    ({ attributes }) => attributes['deadLetterReason'] === 'EXPIRED',
  );
  for (const { dedupId } of messages) {
    const hasExpired = expired.some(({ attributes }) => attributes['dedupId'] === dedupId);
    check('every message runs or expires', succeeded.has(dedupId) || hasExpired, dedupId);
  }
  // Timers and due times are whole milliseconds.
  const marginMs = 2 + (trouble === undefined ? 0 : SLOW_REPLY_MS);
  for (const [key, keyStarts] of Map.groupBy(starts, (start) => start.key)) {
    for (const [first, { atMs: fromMs }] of keyStarts.entries()) {
      for (const [others, { atMs }] of keyStarts.slice(first).entries()) {
        const text = `${others + 1} starts of ${key} from ${fromMs} to ${atMs} ms`;
        check('the limit holds', (others + 1 - burst) * intervalMs <= atMs - fromMs + marginMs, text);
      }
    }
  }
  if (trouble !== undefined) return violations;

  const costs = `${tasks.created.length} tasks and ${counts.nacks} nacks for ${copies} messages`;
  // A wait of more than an hour takes a second task.
  const maxTasks = copies * Math.ceil((copies * intervalMs) / 3_600_000);
  check(
    'a message waits with one task and no nack',
    tasks.created.length <= maxTasks && counts.nacks === 0,
    costs,
  );
  const wastedSlots = expired.filter(({ attributes }) => 'throttleSlot' in attributes).length;
  check('a message with a slot does not expire', wastedSlots === 0, `${wastedSlots} expired`);
  for (const [key, keyMessages] of Map.groupBy(messages, (message) => message.key)) {
    // Each copy of a waiting message takes its own slot.
    const slots = keyMessages.reduce((sum, message) => sum + message.copies, 0);
    const boundMs = Math.max(...keyMessages.map(({ atMs }) => atMs)) + (slots - 1) * intervalMs + slots;
    const lastMs = starts.findLast((start) => start.key === key)?.atMs ?? Infinity;
    check('a key starts as soon as its limit allows', lastMs <= boundMs, `${key} ended at ${lastMs} ms`);
  }
  return violations;
}
