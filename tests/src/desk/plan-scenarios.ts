/** For each kind of plan, a situation that needs it, an input, and its effect. */
import assert from 'node:assert/strict';
import { PermanentError } from '#shared/core/errors.ts';
import { silent } from '#shared/core/log.ts';
import { ack, deadLetter } from '#shared/core/outcome.ts';
import { republish } from '#shared/delay/republish.ts';
import { PLAN_KINDS } from '#shared/desk/actions/plan-engine.ts';
import { googleCloud } from '#shared/desk/diagnosis/rest-cloud.ts';
import { readPlan } from '#shared/desk/plans/plan.ts';
import { type DeskWorld, topicOf } from '#shared/fixtures/desk-world.ts';
import { stage } from '#shared/fixtures/saga-harness.ts';
import { memoryGround } from '#shared/fixtures/saga-stores.ts';
import { jobs } from '#shared/jobs/jobs.ts';
import { memoryJobs } from '#shared/jobs/memory/index.ts';
import { worker } from '#shared/jobs/worker.ts';
import { outbox } from '#shared/outbox/outbox.ts';
import { relay } from '#shared/outbox/relay.ts';
import { defineSaga, type SagaDefinition } from '#shared/sagas/definition.ts';
import { sweepSchedules } from '#shared/schedules/sweep.ts';
import { command } from './command.ts';

/** `observe` returns `expected` only after the plan has run. */
type Prepared = Readonly<{ input: object; observe(): unknown; expected: unknown }>;
type Scenario = (world: DeskWorld) => Promise<Prepared>;

const HOUR_MS = 3_600_000;
const SHOP = { consumer: 'shop' };

/** The handler rejects one message, and is then fixed. */
async function failOnce(world: DeskWorld, attributes: Record<string, string>): Promise<void> {
  world.state.refuse = () => 'BUG';
  await world.publish('shop', 'order', attributes);
  world.state.refuse = () => undefined;
}

const countDeadLetters = (world: DeskWorld, state: string) => async () =>
  (await world.list({ state })).length;

/** The stream `k` has message 2, and waits for message 1. */
async function openGap(world: DeskWorld): Promise<void> {
  await world.publish('shop', '2', { sequenceKey: 'k', sequence: '2' });
  await world.sweep();
}

/** The schedule `k` is due in ten hours. The result sweeps, and returns the schedule's due time or state. */
async function schedule(world: DeskWorld) {
  const { clock, desk, queue, ledger, payloads, deadLetters } = world;
  const ports = { queue, deadLetters, publisher: desk.publisher };
  const runTask = republish(ports, {
    clock,
    log: silent,
    allowedTopics: [topicOf('shop')],
    ledger,
    payloads,
  });
  queue.dispatchTo(({ body, scheduleTimeMs: etaMs }) => runTask({ body, etaMs }));
  await world.publish('shop', 'reminder', { scheduleKey: 'k', delay: '10h' });
  return async (hours: number) => {
    await clock.until(sweepSchedules(ledger, queue, { clock })(world.contextOf('shop')));
    await clock.advance(hours * HOUR_MS);
    return world.effects;
  };
}

/** Serves the queue over the REST API of Cloud Tasks, and returns the list of waiting tasks. */
function serveTasks({ desk, queue }: DeskWorld) {
  const deleted = new Set<string>();
  const waiting = () => queue.created.filter(({ name }) => !deleted.has(name));
  const toJson = ({ name, body }: (typeof queue.created)[number]) => ({
    name: `projects/p/locations/l/queues/q/tasks/${name}`,
    httpRequest: { body: Buffer.from(body).toString('base64') },
  });
  const cloud = googleCloud(async (address, { method }) => {
    const { pathname } = new URL(address);
    if (pathname.endsWith('/tasks')) return Response.json({ tasks: waiting().map(toJson) });
    const task = waiting().find(({ name }) => pathname.endsWith(name));
    if (task === undefined) return Response.json({}, { status: 404 });
    if (method === 'DELETE') deleted.add(task.name);
    return Response.json(toJson(task));
  });
  Object.assign(desk, { cloud: { ...cloud, series: desk.cloud.series } });
  return waiting;
}

const TRIP = defineSaga('trip', { version: 1 })
  .pivot('flight', { topic: 'flight', do: () => ({}) })
  .retriable('ticket', { topic: 'ticket', do: () => ({}) });

const BROKEN_TRIP = defineSaga('trip', { version: 1 })
  .compensable('hotel', { topic: 'hotel', do: () => ({}), undo: () => ({}) })
  .pivot('flight', {
    topic: 'flight',
    do() {
      throw new Error('The saga has a bug.');
    },
  });

/** The instance `trip/a` is parked at its last step. */
async function parkSaga(
  { desk, subscribers }: DeskWorld,
  saga: SagaDefinition & Pick<typeof TRIP, 'start'> = TRIP,
) {
  const ground = memoryGround();
  const sagas = stage(ground, [saga], 'shop');
  sagas.refusing.add('ticket');
  sagas.start(saga, 'a');
  await sagas.flow();
  sagas.refusing.clear();
  const [receiver] = desk.description.functions;
  const orchestrator = sagas.handlers.get('saga');
  assert.ok(receiver && orchestrator);
  Object.assign(receiver, { kind: 'saga' });
  const stores = { ...desk.storesOf(receiver), sagas: ground.store };
  Object.assign(desk, { storesOf: () => stores });
  subscribers.set(topicOf('shop'), ['shop', orchestrator]);
  return sagas;
}

/** One job of the role `mail` is dead. A worker completes it if it runs again. */
async function killJob({ clock, desk }: DeskWorld) {
  const store = memoryJobs({ clock });
  const queue = jobs(store);
  const job = { runs: 0 };
  const send = async () =>
    (job.runs += 1) === 1 ? deadLetter(new PermanentError('BUG', 'It fails.')) : ack();
  await clock.until(queue.submit([{ role: 'mail', kind: 'send', payload: 1 }]));
  worker(
    store,
    { mail: { runTimeout: '1m', handle: { send } } },
    { clock, log: silent, drainOnSigterm: false },
  );
  await clock.advance(60_000);
  // Only the databases have views.
  const views = { show: async () => ({ state: job.runs > 1 ? 'done' : 'ready' }) };
  Object.assign(desk, { jobs: async () => ({ queue, views }) });
  return async () => ({ runs: job.runs, dead: (await clock.until(queue.dead())).items.length });
}

const SCENARIOS: Readonly<Record<string, Scenario>> = {
  async 'dead-letters relaunch'(world) {
    await failOnce(world, { dedupId: 'a' });
    return { input: SHOP, observe: () => world.effects, expected: ['order'] };
  },
  async 'dead-letters edit'(world) {
    await failOnce(world, { dedupId: 'a' });
    const observe = () =>
      world.run('dead-letters relaunch', SHOP).then(() => world.returned()[0]?.attributes['region']);
    return { input: { ...SHOP, set: 'region=eu' }, observe, expected: 'eu' };
  },
  async 'dead-letters erase'(world) {
    await failOnce(world, { customer: '17' });
    return {
      input: { where: 'attribute:customer=17' },
      observe: countDeadLetters(world, 'open'),
      expected: 0,
    };
  },
  async erase(world) {
    await failOnce(world, { customer: '17' });
    return {
      input: { where: 'attribute:customer=17' },
      observe: countDeadLetters(world, 'open'),
      expected: 0,
    };
  },
  async 'dead-letters discard'(world) {
    await failOnce(world, { dedupId: 'a' });
    return { input: SHOP, observe: countDeadLetters(world, 'discarded'), expected: 1 };
  },
  async 'dead-letters restore'(world) {
    await failOnce(world, { dedupId: 'a' });
    await world.run('dead-letters discard', SHOP);
    return { input: SHOP, observe: countDeadLetters(world, 'open'), expected: 1 };
  },
  async 'streams resume'(world) {
    await failOnce(world, { sequenceKey: 'k', sequence: '1' });
    return { input: { keys: 'k' }, observe: () => world.effects, expected: ['order'] };
  },
  async 'streams skip'(world) {
    await openGap(world);
    return { input: { keys: 'k' }, observe: () => world.effects, expected: ['2'] };
  },
  async 'streams repair'(world) {
    const { clock, desk, outbox: store } = world;
    for (const data of ['1', '2'])
      await store.transact(async (transaction) => {
        const message = { topic: topicOf('shop'), data: Buffer.from(data), attributes: {} };
        (await outbox(store).reserve(transaction, { sequenceKey: 'k' })).add(message);
      });
    const publish: typeof desk.publisher.publish = async (message) =>
      Buffer.from(message.data).toString() === '1' ? 'lost' : desk.publisher.publish(message);
    await clock.until(
      relay(store, { publish }, { clock, log: silent }).repair.republish('k', { from: 2, to: 2 }),
    );
    await world.sweep();
    return { input: { keys: 'k' }, observe: () => world.effects, expected: ['1', '2'] };
  },
  async 'streams fill'(world) {
    await openGap(world);
    const input = { key: 'k', number: 1, data: btoa('filled') };
    return { input, observe: () => world.effects, expected: ['filled', '2'] };
  },
  async 'schedules move'(world) {
    const effectsAfter = await schedule(world);
    return { input: { keys: 'k', earlierBy: '8h' }, observe: () => effectsAfter(3), expected: ['reminder'] };
  },
  async 'schedules deliver'(world) {
    const effectsAfter = await schedule(world);
    // The plan ends only when the message is published, which needs the consumer's next sweeps.
    const { clock, ledger, queue } = world;
    for (const minute of [1, 2, 3])
      clock.after(
        minute * 60_000,
        () => void sweepSchedules(ledger, queue, { clock })(world.contextOf('shop')),
      );
    return { input: { keys: 'k' }, observe: () => effectsAfter(1), expected: ['reminder'] };
  },
  async 'schedules cancel'(world) {
    const effectsAfter = await schedule(world);
    return { input: { keys: 'k' }, observe: () => effectsAfter(11), expected: [] };
  },
  async 'delayed cancel'(world) {
    const waiting = serveTasks(world);
    for (const customer of [17, 18])
      await world.publish('shop', JSON.stringify({ customer }), { delay: '10h' });
    const observe = () => waiting().map(({ name }) => name);
    return { input: { ...SHOP, where: 'body:/customer=17' }, observe, expected: observe().slice(1) };
  },
  async 'sagas retry'(world) {
    const sagas = await parkSaga(world);
    const observe = () => sagas.flow().then(() => sagas.effect('ticket', 'a'));
    return { input: { saga: 'trip' }, observe, expected: 1 };
  },
  async 'sagas cancel'(world) {
    const sagas = await parkSaga(world, BROKEN_TRIP);
    const observe = () => sagas.flow().then(() => sagas.effect('hotel', 'a'));
    return { input: { saga: 'trip' }, observe, expected: 0 };
  },
  async 'sagas settle'(world) {
    await parkSaga(world);
    const observe = async () => (await world.ask<{ instances: unknown[] }>('sagas list')).instances;
    return { input: { saga: 'trip', step: 'ticket', outcome: 'done' }, observe, expected: [] };
  },
  async 'jobs relaunch'(world) {
    return { input: { role: 'mail' }, observe: await killJob(world), expected: { runs: 2, dead: 0 } };
  },
  async 'jobs discard'(world) {
    return { input: { role: 'mail' }, observe: await killJob(world), expected: { runs: 1, dead: 0 } };
  },
  async replay(world) {
    const { clock, desk, published } = world;
    const from = new Date(clock.now()).toISOString();
    await world.publish('missed', 'order', { dedupId: 'a' });
    Object.assign(desk, {
      async *retained() {
        yield published.slice(0, 1);
      },
    });
    const input = { ...SHOP, from, to: new Date(clock.now()).toISOString() };
    return { input, observe: () => world.effects, expected: ['order'] };
  },
};

/** The previous release does not know these, and leaves their plans alone. Empty this list after a release. */
const NEWER_KINDS = new Set<string>();

export const KINDS: readonly string[] = PLAN_KINDS.flatMap(({ name }) => (NEWER_KINDS.has(name) ? [] : name));

/** Prepares the scenario of a kind, and drafts its plan with this tree's command. */
export async function draftScenario(world: DeskWorld, kind: string) {
  const scenario = SCENARIOS[kind];
  if (scenario === undefined) throw new Error(`Add "${kind}" to SCENARIOS, or to NEWER_KINDS.`);
  const prepared = await scenario(world);
  return { ...prepared, id: (await command(world, kind, prepared.input)).id };
}

export const readStoredInput = async ({ desk }: DeskWorld, id: string) =>
  (await readPlan(desk.records, id)).value.input;
