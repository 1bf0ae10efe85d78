/**
 * A desk over memory stores on virtual time, with the library's own stages behind its topics. The function `shop` has all
 * three guarantees; the function `plain` keeps no record of any message.
 */
import { sleep } from '../clock.ts';
import { contextFor } from '../context.ts';
import { deadLettering } from '../dead-letter/dead-lettering.ts';
import type { ClaimStore } from '../dedup/claim-store.ts';
import { dedup } from '../dedup/dedup.ts';
import { memoryClaims } from '../dedup/memory.ts';
import { delay } from '../delay/delay.ts';
import type { Actor } from '../desk/core/action.ts';
import type { DeadLetter } from '../desk/dead-letters/dead-letter.ts';
import { keepDeadLetters } from '../desk/dead-letters/keep.ts';
import { parseDescription } from '../desk/core/description.ts';
import type { Desk } from '../desk/core/desk.ts';
import { memoryRecords } from '../desk/memory.ts';
import { perform } from '../desk/perform.ts';
import { sweepPlans } from '../desk/actions/plan-engine.ts';
import type { Report } from '../desk/actions/plan-report.ts';
import { PermanentError } from '../errors.ts';
import { guarded } from '../guarded.ts';
import { compose, type Handler } from '../handler.ts';
import { silent } from '../log.ts';
import { type Attributes, checkOutgoing, type Message, type OutgoingMessage } from '../message.ts';
import { orderedDelivery } from '../order/in-order.ts';
import { memoryStreams } from '../order/memory.ts';
import { memoryOutbox } from '../outbox/memory.ts';
import { ack } from '../outcome.ts';
import { memoryPayloads } from '../payload/memory.ts';
import { settle } from '../receive/settle.ts';
import { memoryLedger } from '../schedules/memory.ts';
import { memoryTasks } from '../tasks/memory.ts';
import { virtualClock } from './virtual-clock.ts';

export const topicOf = (id: string): string => `projects/p/topics/${id}`;
export const EDITOR: Actor = { name: 'editor@example.com', how: 'test', role: 'editor' };

const described = (consumer: string, kind: string) => ({
  kind,
  sourceTopic: consumer,
  returnTopic: `${consumer}-return`,
  environment: {
    CONSUMER: consumer,
    SOURCE_SUBSCRIPTION: consumer,
    TARGET_TOPIC: 'out',
    DEAD_LETTER_TOPIC: 'dead',
    DELAY_QUEUE: 'projects/p/locations/l/queues/q',
    DELAY_LEDGER: kind === 'delay' ? 'off' : 'keys',
  },
});
const FILE = {
  version: 1,
  project: 'p',
  functions: [described('shop', 'pipeline'), described('plain', 'delay')],
};

export function deskWorld() {
  const clock = virtualClock();
  /** What a test sets: the code with which the handler refuses a message, and how late the live ones are. */
  const state = {
    refuse: (_message: Message): string | undefined => undefined,
    oldestSeconds: 0,
    latenessSeconds: 0,
  };
  const effects: string[] = [];
  const published: (Message & OutgoingMessage)[] = [];
  const subscribers = new Map<string, readonly [consumer: string, handler: Handler]>();
  const contextOf = (consumer: string) =>
    contextFor(clock, { consumer, source: `projects/p/subscriptions/${consumer}` });
  const deliver = async (message: Message & OutgoingMessage): Promise<void> => {
    const [consumer = '', handler] = subscribers.get(message.topic) ?? [];
    while (handler && settle(await handler(message, contextOf(consumer))) === 'nack')
      await sleep(clock, 10_000);
  };
  const publisher = {
    async publish(outgoing: OutgoingMessage) {
      checkOutgoing(outgoing);
      const id = String(published.length + 1);
      const message = {
        ...outgoing,
        id,
        data: Buffer.from(outgoing.data),
        publishTime: new Date(clock.now()),
      };
      published.push(message);
      clock.after(10, () => void deliver(message));
      return id;
    },
  };

  const done = new Map<string, object>();
  const inMemory = memoryClaims({ clock });
  const claims: ClaimStore = {
    ...inMemory,
    complete(held) {
      done.set(held.request.key, { state: 'done', leftMs: 1, fingerprint: held.request.fingerprint });
      return inMemory.complete(held);
    },
  };
  const queue = memoryTasks({ clock });
  const [streams, ledger, payloads] = [
    memoryStreams({ clock }),
    memoryLedger({ clock }),
    memoryPayloads({ clock }),
  ];
  const outbox = memoryOutbox({ clock });
  // Only the ports that dead letters, streams, schedules and the outbox use. The tests on the local stack have the others.
  const desk = {
    description: parseDescription(JSON.stringify(FILE)),
    clock,
    log: silent,
    publisher,
    records: memoryRecords(clock),
    storesOf: () => ({ streams, ledger, payloads, outbox, claim: async (key: string) => done.get(key) }),
    cloud: {
      series: async (name: string) => [
        [clock.now(), name === 'lateness' ? state.latenessSeconds : state.oldestSeconds],
      ],
    },
  } as unknown as Desk;

  const handle: Handler = async (message) => {
    const code = state.refuse(message);
    if (code !== undefined) throw new PermanentError(code, `message ${message.id} was refused`);
    effects.push(message.data.toString());
    return ack();
  };
  const common = { publisher, deadLetterTopic: topicOf('dead') };
  const deadLetters = deadLettering(publisher, topicOf('dead'));
  const ordered = orderedDelivery(streams, { clock, deadLetters });
  const later = delay(queue, { clock, topic: topicOf('shop'), ledger, payloads });
  const shop = guarded(handle, {
    ...common,
    later,
    inOrder: ordered.middleware,
    once: dedup(claims, { clock }),
  });
  for (const [consumer, handler] of [
    ['shop', shop],
    ['plain', guarded(handle, common)],
  ] as const)
    for (const id of [consumer, `${consumer}-return`]) subscribers.set(topicOf(id), [consumer, handler]);
  subscribers.set(topicOf('dead'), ['shop', compose(keepDeadLetters(desk), [])]);

  const ask = async <Result = Report>(name: string, input: object = {}, actor = EDITOR): Promise<Result> =>
    (await clock.until(perform(desk, actor, name, input))).result as Result;
  /** A minute of the sweeps of plans and streams. */
  const sweep = () =>
    clock.until(
      Promise.all([
        sweepPlans(desk, contextOf('desk')),
        ordered.sweep(shop.inner)(contextOf('shop')),
        sleep(clock, 60_000),
      ]),
    );
  const finish = async (id: string): Promise<Report> => {
    for (let minute = 0; minute < 30 && (await sweep())[0].due > 0; minute += 1);
    return ask('plans show', { id, pageSize: 200 });
  };
  const apply = async ({ id }: Report) => finish((await ask('plans apply', { id, reason: 'mended' })).id);
  return {
    clock,
    desk,
    state,
    effects,
    published,
    subscribers,
    queue,
    outbox,
    ledger,
    payloads,
    deadLetters,
    contextOf,
    ask,
    sweep,
    finish,
    apply,
    /** Publishes, and lets what follows at once happen. */
    async publish(topic: string, data: string | Buffer, attributes: Attributes = {}) {
      await publisher.publish({ topic: topicOf(topic), data: Buffer.from(data), attributes });
      await clock.advance(50);
    },
    run: async (name: string, input: object) => apply(await ask(name, input)),
    list: async (input: object = {}) =>
      (await ask<{ deadLetters: DeadLetter[] }>('dead-letters list', input)).deadLetters,
    returned: () => published.filter(({ topic }) => topic.endsWith('-return')),
  };
}

export type DeskWorld = ReturnType<typeof deskWorld>;
