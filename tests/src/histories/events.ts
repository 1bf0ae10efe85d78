/** The events of a history, which are written as `VERB [MESSAGE] [dead|fail]`. */
import assert from 'node:assert/strict';
import { SCHEDULE_PLAN_KINDS } from '#shared/desk/actions/schedule-plans.ts';
import type { Desk } from '#shared/desk/core/desk.ts';
import { parseInput } from '#shared/core/parameters.ts';
import { relaunch } from '#shared/desk/dead-letters/relaunch.ts';
import { keepDeadLetters } from '#shared/desk/dead-letters/store-dead-letters.ts';
import { memoryRecords } from '#shared/fixtures/desk-records.ts';
import { enqueue } from '#shared/schedules/enqueue.ts';
import type { Deployment } from './deployment.ts';
import type { Scenario } from './scenario.ts';
import type { State } from './state.ts';

const [MOVE, , CANCEL] = SCHEDULE_PLAN_KINDS;
const SOURCE_TIME = 'CloudPubSubDeadLetterSourceTopicPublishTime';

/** Returns false if the event is impossible. */
type Event = (state: State, name: string, deployment: Deployment) => Promise<boolean | void> | void;

const EVENTS: Readonly<Record<string, Event>> = {
  async arrive(state, name, { step, handler, context, isSchedule }) {
    step.sender = name;
    const { kind } = await handler(state.messages[name] ?? assert.fail(name), context());
    if (kind !== 'retry') state.acknowledge(name);
    if (isSchedule && kind === 'ack') state.see(name.charAt(0));
  },
  /** Every task becomes due, including those that the sweep would create. */
  async timer(state, _, { queue, clock, republisher }) {
    state.nowMs += 120_000;
    for (const entry of state.pendingEntries()) await enqueue({ queue, clock }, entry);
    for (const task of state.tasks.splice(0))
      if ((await republisher(task)).status > 299) state.tasks.push(task);
  },
  /** Pub/Sub dead-letters the message, which loses its ID. If it has arrived, its acknowledgments were lost. */
  giveUp(state, name) {
    const { data, attributes, publishTime, subscription = '' } = state.messages[name] ?? assert.fail(name);
    const source = {
      CloudPubSubDeadLetterSourceSubscription: subscription.replace(/.*\//, ''),
      [SOURCE_TIME]: publishTime.toISOString(),
    };
    state.deadLetters[name] = { data, attributes: { ...attributes, ...source } };
    state.messages[name] = undefined;
    state.acknowledge(name);
  },
  /** Publishes a dead letter as examples/src/redrive.ts does. */
  redrive(state, name) {
    const { data, attributes } = state.deadLetters[name] ?? assert.fail(name);
    const kept = Object.entries(attributes).filter(
      ([key]) => !/^(deadLetter|CloudPubSubDeadLetter)/.test(key),
    );
    const originPublishTime = attributes[SOURCE_TIME] ?? '';
    state.publish(`${name}R`, { data, attributes: { originPublishTime, ...Object.fromEntries(kept) } });
    delete state.deadLetters[name];
  },
  /** An operator retries a dead letter in Desk, or discards it if the dry run shows it as a duplicate or outdated. */
  desk: (state, name, deployment) => retryInDesk(state, name, deployment, false),
  force: (state, name, deployment) => retryInDesk(state, name, deployment, true),
  move: async (_state, _, { desk }) => (await runPlan(desk, MOVE, { keys: ['k'], by: '5s' })).isIncluded,
  async cancel(state, _, { desk }) {
    state.canceled.push(String(state.pendingEntries()[0]?.delayed?.message.data));
    return (await runPlan(desk, CANCEL, { keys: ['k'] })).isIncluded;
  },
  copy: (state, name) => state.publish(`${name}C`, state.messages[name] ?? assert.fail(name)),
};

async function retryInDesk(
  state: State,
  name: string,
  deployment: Deployment,
  force: boolean,
): Promise<boolean> {
  const { step, desk: ports, clock, context, topic } = deployment;
  step.sender = `${name}D`;
  const letter = state.deadLetters[name] ?? assert.fail(name);
  const desk = { ...ports, records: memoryRecords(clock) } as unknown as Desk;
  await keepDeadLetters(desk)({ ...letter, ...state.stamp() }, context());
  const route = letter.attributes['deadLetterConsumer'] === 'republisher' && { topic };
  const item = await runPlan(desk, relaunch, {
    from: '2000-01-01T00:00:00Z',
    delay: 'original',
    force,
    ...route,
  });
  step.prediction = item.class;
  delete state.deadLetters[name];
  return item.isIncluded || ['duplicate', 'replaced', 'rescheduled'].includes(item.class);
}

async function runPlan(desk: object, kind: typeof MOVE, input: Parameters<typeof parseInput>[1]) {
  assert.ok(kind);
  const run = { desk, plan: '000000000001', input: parseInput(kind.parameters, input) } as Parameters<
    typeof kind.act
  >[0];
  for await (const item of kind.candidates(run, () => undefined)) {
    if (item.isIncluded) await kind.act(run, { ...item, status: 'started' });
    return item;
  }
  return assert.fail('The plan has no item.');
}

/** Returns the next state, or undefined if the event is impossible or made no call that could fail. */
export async function applyEvent(
  deployment: Deployment,
  before: State,
  event: string,
): Promise<State | undefined> {
  const [verb = '', name = ''] = event.split(' ');
  const fault = /dead$|fail$/.exec(event)?.[0];
  const { state } = Object.assign(deployment.step, { state: before.copy(), sender: undefined, fault });
  state.hasHadTrouble ||= fault !== undefined || ['giveUp', 'move', 'cancel', 'copy'].includes(verb);
  const result = await (EVENTS[verb] ?? assert.fail(verb))(state, name, deployment);
  return result === false || deployment.step.fault !== undefined ? undefined : state;
}

const timerEvents = (state: State): string[] =>
  state.pendingEntries().length + state.tasks.length > 0 ? ['timer'] : [];

/** Returns the event that happens next by itself, or undefined if the history has ended. */
export const dueEvent = (state: State): string | undefined =>
  state.unacked.length > 0 ? `arrive ${state.unacked[0]}` : timerEvents(state)[0];

/** A history has any number of redeliveries and retries, but at most one trouble. */
export function possibleEvents(state: State, { consumer, hasIds, usesOnlyDesk }: Scenario): string[] {
  const names = Object.keys(state.messages).filter((name) => state.messages[name]);
  // Redelivering a message that has left the queue is an ordinary repeat, which only `once` promises to drop.
  const deliverable = names.filter(
    (name) =>
      state.unacked.includes(name) || !name.includes('>') || (name.endsWith('R') && consumer !== 'delay'),
  );
  const deliveries = [...deliverable.map((name) => `arrive ${name}`), ...timerEvents(state)];
  const retries = Object.keys(state.deadLetters).flatMap((name) =>
    usesOnlyDesk ? [`desk ${name}`] : [`desk ${name}`, `redrive ${name}`],
  );
  const ackedOriginals = names.filter((name) => name.length === 1 && !state.unacked.includes(name));
  const troubles = [
    ...deliveries.flatMap((event) => [`${event} dead`, `${event} fail`]),
    ...deliverable.map((name) => `giveUp ${name}`),
    ...(state.pendingEntries().length > 0 ? ['move', 'cancel'] : []),
    ...(hasIds && !['delay', 'pipeline'].includes(consumer)
      ? ackedOriginals.map((name) => `copy ${name}`)
      : []),
  ];
  return [...deliveries, ...retries, ...(state.hasHadTrouble ? [] : troubles)];
}
