/**
 * Runs the real middleware, republisher and sweeps through 100 days of random faults, against a queue that deletes old
 * tasks. A topic can fail for any time, even forever. The queue and the stores fail for at most six days at a time,
 * because the manual allows a pause of eight days. In addition, any call can fail or lose its reply.
 */
import assert from 'node:assert/strict';
import { contextFor } from '#shared/core/context.ts';
import { PermanentError, storeUnavailable, TransientError } from '#shared/core/errors.ts';
import { silent } from '#shared/core/log.ts';
import type { Message } from '#shared/core/message.ts';
import { retry } from '#shared/core/outcome.ts';
import { deadLettering } from '#shared/dead-letter/dead-lettering.ts';
import { delay, republish, retryLater } from '#shared/delay/index.ts';
import { DAY_MS, expiringTasks, HOUR_MS } from '#shared/fixtures/expiring-tasks.ts';
import { memoryPayloads } from '#shared/payload/memory.ts';
import type { Publisher } from '#shared/publish/publisher.ts';
import { memoryLedger } from '#shared/schedules/memory.ts';
import { sweepSchedules } from '#shared/schedules/sweep.ts';
import { decodeDelayed } from '#shared/tasks/task-body.ts';
import type { TaskQueue } from '#shared/tasks/task-queue.ts';
import { type Random, randomFrom } from '#shared/testing/engine/random.ts';
import { START_MS, virtualClock } from '#shared/testing/virtual-clock.ts';

const FAULTS_END_MS = START_MS + 100 * DAY_MS;
/** A message that is due on the last day of faults needs 31 more days to become a dead letter. */
const RUN_END_MS = FAULTS_END_MS + 40 * DAY_MS;
const STEP_MS = 4 * HOUR_MS;
const TOPICS = ['projects/shop/topics/a', 'projects/shop/topics/b'];
const DEAD_LETTER_TOPIC = 'projects/shop/topics/dead';
const ROUTES = ['keyless', 'schedule', 'ledgerAll', 'retry'] as const;
/** After lost replies, a task can wait for its retry beside its successor and that task's successor. */
const MAX_TASKS_PER_MESSAGE = 3;
/** The sweep adds tasks if a schedule is overdue. They must merge within this time, unless a service is down. */
const MERGE_TIME_MS = 2 * DAY_MS;

type Outage = Readonly<{ fault: string; fromMs: number; toMs: number }>;

type Sent = {
  readonly id: string;
  readonly route: (typeof ROUTES)[number];
  readonly topic: string;
  readonly data: Buffer;
  readonly sentMs: number;
  readonly dueMs: number;
  /** The last time at which the number of its tasks was acceptable. */
  fewTasksMs?: number;
  wasRejected?: true;
  result?: 'arrived' | 'deadLetter';
};

/** Returns outages that follow each other. */
function randomOutages(random: Random, faults: string[], maxDays: number, maxGapDays: number): Outage[] {
  const outages: Outage[] = [];
  for (let toMs = START_MS; ; ) {
    const fromMs = toMs + DAY_MS + random.upTo(maxGapDays * DAY_MS);
    if (fromMs >= FAULTS_END_MS) return outages;
    toMs = fromMs + random.upTo(maxDays * DAY_MS);
    outages.push({ fault: random.pick(faults), fromMs, toMs });
  }
}

/** Returns a small and a large message for each route. The longest delays need four hops. */
function randomMessages(random: Random): Sent[] {
  return ROUTES.flatMap((route) =>
    [10, 110_000].map((bytes) => {
      const id = `${route}-${bytes}`;
      const sentMs = START_MS + random.upTo(30) * STEP_MS;
      const maxHours = 24 * (route === 'retry' ? 30 : random.pick([1, 30, 95, 95]));
      const dueMs = sentMs + (1 + random.upTo(maxHours)) * HOUR_MS;
      return { id, route, topic: random.pick(TOPICS), data: Buffer.alloc(bytes, id), sentMs, dueMs };
    }),
  );
}

/** Throws if a promise is broken. Returns the result of each message, as `ROUTE-BYTES RESULT`. */
export async function runOutages(seed: number): Promise<string[]> {
  const random = randomFrom(seed);
  const clock = virtualClock();
  const messages = randomMessages(random);
  const serviceOutages = randomOutages(random, ['pause', 'queue', 'ledger', 'payloads'], 6, 20);
  const outages = [
    ...serviceOutages,
    ...randomOutages(random, ['deadLetters'], 12, 50),
    ...TOPICS.flatMap((topic) => {
      const faults = ['notAllowed', 'notAllowed', 'missing', 'rejecting'].map((fault) => `${fault} ${topic}`);
      return randomOutages(random, faults, 80, 20);
    }),
  ];
  const has = (fault: string): boolean =>
    outages.some((each) => each.fault === fault && each.fromMs <= clock.now() && clock.now() < each.toMs);
  const faultRate = random.pick([0, 0.02, 0.1]);
  const isUnlucky = (): boolean => clock.now() < FAULTS_END_MS && random.chance(faultRate);
  const unreliably = async <Result>(fault: string, call: () => Promise<Result>): Promise<Result> => {
    if (has(fault) || isUnlucky()) throw storeUnavailable(`The call failed: ${fault}`);
    const result = await call();
    if (isUnlucky()) throw storeUnavailable(`The reply was lost: ${fault}`);
    return result;
  };

  // The republisher catches what its ports throw, so they record violations instead.
  const violations: string[] = [];
  const check = (isKept: boolean, { id }: Sent, text: string): void => {
    const day = Math.floor((clock.now() - START_MS) / DAY_MS);
    if (!isKept) violations.push(`Seed ${seed}, day ${day}: message ${id} ${text}.`);
  };
  const publisher: Publisher = {
    publish: ({ topic, data, attributes }) =>
      unreliably(topic === DEAD_LETTER_TOPIC ? 'deadLetters' : 'publisher', async () => {
        const sent = messages.find(({ id }) => id === attributes['name']);
        assert.ok(sent !== undefined);
        if (has(`missing ${topic}`)) throw new TransientError('TOPIC_NOT_FOUND', 'The topic does not exist.');
        if (has(`rejecting ${topic}`)) {
          sent.wasRejected = true;
          throw new PermanentError('INVALID_MESSAGE', 'The message does not match the schema.');
        }
        check(sent.data.equals(data), sent, 'lost its data');
        check(clock.now() >= sent.dueMs, sent, 'is early');
        if (topic === DEAD_LETTER_TOPIC) {
          // An outage of the queue can prevent the renewal of a task that has only eight days left.
          check(sent.wasRejected ?? clock.now() >= sent.dueMs + 7 * DAY_MS, sent, 'was given up too soon');
        } else check(topic === sent.topic && !has(`notAllowed ${topic}`), sent, 'reached a wrong topic');
        sent.result ??= topic === DEAD_LETTER_TOPIC ? 'deadLetter' : 'arrived';
        return sent.id;
      }),
  };

  const [ledger, payloads] = [memoryLedger({ clock }), memoryPayloads({ clock })];
  const unreliableLedger: typeof ledger = {
    ...ledger,
    read: (id) => unreliably('ledger', () => ledger.read(id)),
    change: (id, rule) => unreliably('ledger', () => ledger.change(id, rule)),
  };
  const unreliablePayloads: typeof payloads = {
    ...payloads,
    get: (ref) => unreliably('payloads', () => payloads.get(ref)),
    done: (ref) => unreliably('payloads', () => payloads.done(ref)),
  };
  const unreliableQueue: TaskQueue = {
    overheadBytes: 0,
    create: (task) => unreliably('queue', () => queue.create(task)),
  };
  const queue = expiringTasks(clock, {
    maxBackoffMs: STEP_MS,
    isPaused: () => has('pause'),
    async dispatch(request) {
      const allowedTopics = [DEAD_LETTER_TOPIC, ...TOPICS.filter((topic) => !has(`notAllowed ${topic}`))];
      const response = await republish(
        { publisher, queue: unreliableQueue, deadLetters: deadLettering(publisher, DEAD_LETTER_TOPIC) },
        { allowedTopics, clock, log: silent, ledger: unreliableLedger, payloads: unreliablePayloads },
      )(request);
      return isUnlucky() ? { status: 504 } : response;
    },
  });

  const context = () =>
    contextFor(clock, {
      consumer: 'shop',
      source: 'shop',
      log: silent,
      deadline: clock.monotonic() + 60_000,
    });
  const send = async ({ id, route, topic, data, sentMs, dueMs }: Sent): Promise<void> => {
    const wait = `${(dueMs - sentMs) / 1_000}s` as const;
    const attributes = {
      name: id,
      ...(route !== 'retry' && { delay: wait }),
      ...(route === 'schedule' && { scheduleKey: id }),
    };
    const message: Message = { id, data, attributes, publishTime: new Date(sentMs) };
    const options = { clock, topic, payloads };
    const stage =
      route === 'retry'
        ? retryLater(queue, { ...options, after: [wait] })
        : delay(queue, { ...options, ledger, ledgerFor: route === 'ledgerAll' ? 'all' : 'keys' });
    const outcome = await stage(async () => retry(new Error('HTTP 503')))(message, context());
    assert.equal(outcome.kind, 'ack');
  };
  const checkTaskCounts = (): void => {
    const isServiceDown = serviceOutages.some(({ fault }) => has(fault));
    const ids = [...queue.waiting].map(({ body }) => decodeDelayed(body).message.id);
    for (const sent of messages) {
      const isSwept = sent.route === 'schedule' || sent.route === 'ledgerAll';
      const taskCount = ids.filter((id) => id === sent.id).length;
      if (taskCount <= MAX_TASKS_PER_MESSAGE || (isSwept && isServiceDown)) sent.fewTasksMs = clock.now();
      const excessMs = clock.now() - (sent.fewTasksMs ?? 0);
      check(excessMs <= (isSwept ? MERGE_TIME_MS : 0), sent, `has ${taskCount} tasks`);
    }
  };

  const sweep = sweepSchedules(unreliableLedger, unreliableQueue, { clock });
  const isFinished = (): boolean => queue.waiting.size === 0 && messages.every(({ result }) => result);
  while (clock.now() < RUN_END_MS && !isFinished()) {
    for (const sent of messages) if (sent.sentMs === clock.now()) await send(sent);
    await sweep(context());
    await payloads.sweep(context());
    await clock.advance(STEP_MS);
    checkTaskCounts();
  }
  for (const sent of messages)
    check(sent.result !== undefined, sent, 'has neither arrived nor become a dead letter');
  assert.deepEqual(violations.slice(0, 1), []);
  assert.equal(queue.waiting.size, 0, `Seed ${seed}: every task must end.`);
  return messages.map(({ id, result }) => `${id} ${result}`);
}
