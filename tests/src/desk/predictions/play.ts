/** Plays a history on a real consumer, asks Desk for its prediction, and then retries the dead letter regardless. */
import { isDeepStrictEqual } from 'node:util';
import type { Attributes } from '#shared/core/message.ts';
import { parseInput } from '#shared/core/parameters.ts';
import type { Desk } from '#shared/desk/core/desk.ts';
import { readDeadLetter, readEditedMessage } from '#shared/desk/dead-letters/dead-letter.ts';
import { relaunch } from '#shared/desk/dead-letters/relaunch.ts';
import type { Item } from '#shared/desk/plans/plan.ts';
import { settle } from '#shared/receive/settle.ts';
import { defineSaga } from '#shared/sagas/index.ts';
import { memorySagas } from '#shared/testing/index.ts';
import { Broker } from '../../combinations/broker.ts';
import { topologyOf } from '../../combinations/cases.ts';
import { describe, openDesk } from '../../combinations/operator.ts';
import { functionProgram, republisherProgram, subscriberProgram } from '../../combinations/programs.ts';
import { Service } from '../../combinations/service.ts';
import { createWorld } from '../../combinations/world.ts';
import type { Consumer, Drawn, History } from './cases.ts';

type Result = 'runs' | 'dropped' | `dead letter ${string}`;
export type Played = Readonly<{ prediction: string; note: string; result: Result }>;

const RETRY = { from: '2000-01-01 00:00:00 UTC', delay: 'original' };
/** Longer than any history, so that a schedule is still pending at the retry. */
const DELAY_MS = 360_000;
const LAST_NUMBER = 105;
/** The data of the messages that close a stream's gaps. */
const FILLER = 'filler';
/** Marks the message that becomes the dead letter. */
const MARK = 'isWatched';

const trip = defineSaga<{ text: string }>('trip', { version: 1 }).retriable('letter', {
  topic: 'target',
  do: ({ text }) => ({ text }),
});

function fileOf({ entry }: Consumer): object {
  if (entry.kind === undefined) return { desk: true, subscribers: { reader: { topic: 'source', ...entry } } };
  const output =
    entry.kind === 'saga' ? { steps: ['target'], module: import.meta.filename } : { to: 'target' };
  return { desk: true, functions: { reader: { from: 'source', ...output, ...entry } } };
}

function encode({ entry }: Consumer, drawn: Drawn, place: string, nowMs: number) {
  const { form, id, text, key, version, number, epoch, isCancel, isOld } = drawn;
  if (entry.kind === 'saga') {
    const { data, attributes } = trip.start(id, { text }, { topic: 'source' });
    return { data, attributes };
  }
  const isWatched = place === MARK;
  const attributesByForm: Record<typeof form, Attributes> = {
    plain: { dedupId: id },
    // No store shows the IDs of the messages that still wait, so only the dead letter reuses an ID across numbers.
    numbers: {
      dedupId: isWatched && version === 1 ? id : `${id}${number}`,
      sequenceKey: 'k',
      // Desk cannot know whether a subscriber's code admits number 0.
      sequence: String(entry.kind === undefined ? Math.max(number, 1) : number),
      sequenceEpoch: epoch,
    },
    schedules: {
      dedupId: place,
      scheduleKey: 'k',
      ...(isCancel && !isWatched ? { cancel: 'true' } : { delay: `${DELAY_MS}ms` }),
    },
  };
  const age = isOld && { originPublishTime: new Date(nowMs - 600_000).toISOString() };
  return {
    data: Buffer.from(JSON.stringify({ key, version, text, ...(form === 'schedules' && { place }) })),
    attributes: { ...attributesByForm[form], ...age },
  };
}

/** Prepares the consumer once. The returned function plays one history. */
export function player(consumer: Consumer): (history: History) => Promise<Played> {
  const topology = topologyOf(fileOf(consumer));
  const { proxyStart } = consumer;
  const proxy = { handlerTimeout: '60s', orderStart: String(proxyStart) } as const;
  const description = describe(topology, proxyStart ? { proxy: { subscribers: ['reader'], proxy } } : {});
  const [derived] = topology.functions;
  const start = derived ? functionProgram(derived) : subscriberProgram(topology, 'reader', false, proxyStart);
  const republisher = topology.republisher && republisherProgram(topology.project, topology.republisher);
  const [receiver] = description.functions;
  if (receiver === undefined) throw new Error('The description has no consumer.');

  const deploy = async () => {
    const world = createWorld(1);
    world.endFaults();
    const { clock, stores } = world;
    const broker = new Broker(world, topology, false);
    const [effects, reasons]: [string[], string[]] = [[], []];
    broker.watch((topic, { data, attributes }) => {
      if (topic === 'target') effects.push(data.toString());
      if (MARK in attributes && receiver.deadLetterTopic.endsWith(`/${topic}`))
        reasons.push(attributes['deadLetterReason'] ?? 'MAX_DELIVERY_ATTEMPTS');
    });
    const service = new Service(world, broker, { name: 'reader', instances: 1 }, (instance) => {
      const sagas = {
        definitions: [trip],
        store: memorySagas(stores.claims, { clock }),
        inbox: instance.inbox,
      };
      const clients = { ...instance, sagas };
      return start(clients, ({ data }) => void effects.push(data.toString()));
    });
    await service.replenish();
    for (const subscription of [receiver.source, receiver.returnSubscription ?? ''])
      broker.subscribe(subscription, async (message) => {
        const outcome = await service.request((run) => run(message));
        return outcome ? settle(outcome) : 'nack';
      });
    if (republisher) {
      const tasks = new Service(world, broker, { name: 'republisher', instances: 1 }, republisher);
      await tasks.replenish();
      stores.tasks.dispatchTo(
        async ({ body, scheduleTimeMs: etaMs }, retryCount) =>
          (await tasks.request((run) => run({ body, etaMs, retryCount }))) ?? { status: 503 },
        5_000,
      );
    }
    return { world, broker, effects, reasons, desk: openDesk(world, broker, description) };
  };

  const run = async (history: History, retries: boolean) => {
    const { world, broker, effects, reasons, desk } = await deploy();
    const { clock } = world;
    const publish = async (drawn: Drawn, place: string): Promise<void> => {
      broker.publish({ topic: 'source', ...encode(consumer, drawn, place, clock.now()) }, 'publisher');
      if (drawn.pauseMs > 0) await clock.advance(drawn.pauseMs);
    };
    const fillStream = async (last: number): Promise<void> => {
      for (let number = 0; number <= last; number += 1) {
        const attributes = { dedupId: `filler ${number}`, sequenceKey: 'k', sequence: String(number) };
        broker.publish({ topic: 'source', data: Buffer.from(FILLER), attributes }, 'publisher');
      }
      await clock.advance(5_000);
    };

    for (const [index, drawn] of history.before.entries()) await publish(drawn, `before ${index}`);
    const { data, attributes } = encode(consumer, history.message, MARK, clock.now());
    const watched = { data, attributes: { ...attributes, [MARK]: 'true' } };
    const source = {
      CloudPubSubDeadLetterSourceSubscription: receiver.source.split('/').at(-1) ?? '',
      CloudPubSubDeadLetterSourceTopicPublishTime: new Date(clock.now()).toISOString(),
    };
    if (history.isDelivered) broker.publish({ topic: 'source', ...watched }, 'publisher');
    if (history.message.pauseMs > 0) await clock.advance(history.message.pauseMs);
    for (const [index, drawn] of history.after.entries()) await publish(drawn, `after ${index}`);
    if (history.movesOn) await fillStream(LAST_NUMBER);
    await clock.advance(history.waitMs);
    // Pub/Sub also dead-letters a message that has run, if its acknowledgements are lost.
    if (reasons.length === 0)
      broker.publish(
        { topic: receiver.deadLetterTopic, data, attributes: { ...watched.attributes, ...source } },
        'Pub/Sub',
      );
    await clock.advance(1_000);

    const item = await findWatchedItem(desk);
    [effects.length, reasons.length] = [0, 0];
    if (retries) await retryRegardless(desk, item);
    await clock.advance(1_000);
    if (consumer.features.includes('numbers')) await fillStream(3);
    await clock.advance(consumer.features.includes('schedules') ? DELAY_MS : 40_000);
    const ownEffects = effects.filter((text) => text !== FILLER).toSorted();
    return { item, effects: ownEffects, reason: reasons[0], hasRunAny: effects.length > 0 };
  };

  // An acknowledgement does not show whether a waiting message is new, so the same history also runs without the retry.
  return async (history) => {
    const { item, effects, reason, hasRunAny } = await run(history, true);
    const control = hasRunAny ? await run(history, false) : { effects, reason: undefined };
    const otherResult = isDeepStrictEqual(effects, control.effects) ? 'dropped' : 'runs';
    const result: Result =
      reason === undefined || reason === control.reason ? otherResult : `dead letter ${reason}`;
    return { prediction: item.class, note: item.note ?? '', result };
  };
}

const planOf = (desk: Desk, options: object = {}) => ({
  desk,
  plan: '1',
  input: parseInput(relaunch.parameters, { ...RETRY, ...options }),
});

async function findWatchedItem(desk: Desk): Promise<Item> {
  for await (const candidate of relaunch.candidates(planOf(desk), () => {})) {
    const { value: letter } = await readDeadLetter(desk.records, candidate.id);
    const { attributes } = await readEditedMessage(desk.records, letter);
    if (MARK in attributes) return { ...candidate, status: 'started' } as Item;
  }
  throw new Error('Desk has not stored the dead letter.');
}

/** Desk finds no reason to leave the message out if its stores are empty, and if it knows no stream's start. */
async function retryRegardless(desk: Desk, item: Item): Promise<void> {
  const stores = { ...createWorld(1).stores, claim: async () => undefined };
  const functions = desk.description.functions.map(({ settings, ...described }) => ({
    ...described,
    settings: { ...settings, order: { ...settings.order, start: undefined } },
  }));
  const description = { ...desk.description, functions };
  const blindDesk = { ...desk, description, storesOf: () => stores } as unknown as Desk;
  const result = await relaunch.act(planOf(blindDesk, { force: true }), { ...item, class: 'runs' });
  if (result.status !== 'sent') throw new Error(`Desk has not sent the message: ${JSON.stringify(result)}`);
}

/** Whether the consumer has done what the prediction tells an operator. */
export function isRight({ prediction, note, result }: Played): boolean {
  switch (prediction) {
    case 'runs':
      // Desk states this condition, because it cannot read the start in a subscriber's code.
      if (note.includes('start admits')) return result === 'dead letter SEQUENCE_TOO_FAR_AHEAD';
      return result === (note.includes('only continues its stream') ? 'dropped' : 'runs');
    case 'unknown':
    case 'beyond-records':
      return result === 'runs';
    case 'duplicate':
    case 'replaced':
      return result === 'dropped';
    case 'dedup-conflict':
      return result === 'dead letter DEDUP_CONFLICT';
    case 'tied':
      return result === 'dead letter VERSION_CONFLICT';
    case 'fails-again':
      return result.startsWith('dead letter');
    case 'late':
      return /ORDER_|expired/.test(note)
        ? result === 'dropped'
        : /^dead letter (SEQUENCE_CONFLICT|SEQUENCE_STALE_UNKNOWN|LATE_ARRIVAL|EPOCH_MISMATCH)$/.test(result);
    default:
      return false;
  }
}
