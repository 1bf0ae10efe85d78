/** A deduplicating consumer with Desk on virtual time. Its topic retains messages, and its conflict policy can change. */
import assert from 'node:assert/strict';
import { PermanentError, TransientError } from '#shared/core/errors.ts';
import type { Handler } from '#shared/core/handler.ts';
import { silent } from '#shared/core/log.ts';
import type { Attributes, Message } from '#shared/core/message.ts';
import { ack } from '#shared/core/outcome.ts';
import { dedup } from '#shared/dedup/dedup.ts';
import { documentClaims } from '#shared/dedup/document-claims.ts';
import { memoryDocuments } from '#shared/dedup/memory.ts';
import { delay } from '#shared/delay/delay.ts';
import { republish } from '#shared/delay/republish.ts';
import type { PlanReport } from '#shared/desk/actions/plan-report.ts';
import { deskWorld, topicOf } from '#shared/fixtures/desk-world.ts';
import { guarded } from '#shared/guarded.ts';
import { select } from '#shared/policies/select.ts';
import { applyForWorker, command } from '../command.ts';

/** The code that is deployed. `deskWorld` supplies Desk's worker. The operator's command is always this tree's. */
export const THIS_TREE = { deskWorld, guarded, dedup, delay, select, republish };
export type Deployed = typeof THIS_TREE;

export type OnConflict = 'deadLetter' | 'ack';
export type Settings = Readonly<{ onConflict: OnConflict; hasSelector: boolean }>;

const SELECTOR = 'body:/customer';
const CLAIM_TIMEOUT_MS = 5_000;

export function deploy(code: Deployed, { onConflict, hasSelector }: Settings) {
  const world = code.deskWorld({}, hasSelector ? { SELECT_DEDUP_ID: SELECTOR } : {});
  const { clock, desk, queue, ledger, payloads, deadLetters, effects } = world;
  const { publisher } = desk;
  const receiver = desk.description.functions[0] ?? assert.fail('The world has no function.');
  const returnTopic = topicOf('shop-return');
  const documents = memoryDocuments({ clock });
  /** The topic's messages, and the order in which a replay reads them. */
  const retention = { messages: [] as Message[], read: (messages: readonly Message[]) => messages };
  /** For each message's data, how the handler's next calls fail. */
  const failures = new Map<string, ('permanent' | 'transient')[]>();

  const stores = {
    ...desk.storesOf(receiver),
    // No record expires, because a test ends within the retention.
    async claim(key: string) {
      const document = await documents.read(key);
      return document.kind === 'found' ? { ...document.record, leftMs: 1 } : undefined;
    },
  };
  Object.assign(desk, {
    storesOf: () => stores,
    async *retained() {
      const messages = retention.read(retention.messages);
      for (let start = 0; start < messages.length; start += 3) yield messages.slice(start, start + 3);
    },
  });

  const runTask = code.republish(
    { queue, deadLetters, publisher },
    { clock, log: silent, allowedTopics: [returnTopic], ledger, payloads },
  );
  queue.dispatchTo(({ body, scheduleTimeMs: etaMs }, retryCount) => runTask({ body, etaMs, retryCount }));

  const handle: Handler = async ({ data }) => {
    const failure = failures.get(String(data))?.shift();
    if (failure === 'permanent') throw new PermanentError('BUG', 'The handler has a bug.');
    if (failure === 'transient') throw new TransientError('DOWN', 'The database is down.');
    effects.push(String(data));
    return ack();
  };
  /** Also deploys the consumer again, with the present members of `code`. */
  function setOnConflict(policy: OnConflict): void {
    Object.assign(receiver.settings.dedup, { onConflict: policy });
    const handler = code.guarded(handle, {
      publisher,
      deadLetterTopic: topicOf('dead'),
      returnSubscription: 'shop-return',
      ...(hasSelector && { select: code.select({ dedupId: SELECTOR }) }),
      later: code.delay(queue, { clock, topic: returnTopic, ledger, payloads }),
      once: code.dedup(documentClaims(documents, clock, CLAIM_TIMEOUT_MS), { clock, onConflict: policy }),
    });
    for (const topic of [topicOf('shop'), returnTopic]) world.subscribers.set(topic, ['shop', handler]);
  }
  setOnConflict(onConflict);

  const from = new Date(clock.now() - 1).toISOString();
  return {
    world,
    retention,
    failures,
    setOnConflict,
    /** The ID is in the data, and also in the attribute unless a selector reads it. A missed message is only retained. */
    publish: async (id: string, order: number, attributes: Attributes = {}, isMissed = false) => {
      const data = Buffer.from(dataOf(id, order));
      const topic = topicOf(isMissed ? 'missed' : 'shop');
      const dedupId = hasSelector ? {} : { dedupId: id };
      const messageId = await publisher.publish({ topic, data, attributes: { ...dedupId, ...attributes } });
      retention.messages.push(...world.published.filter((message) => message.id === messageId));
      await clock.advance(50);
    },
    drafts: {
      edit: () => command(world, 'dead-letters edit', { consumer: 'shop', newDedupIds: true }),
      retry: () => command(world, 'dead-letters relaunch', { consumer: 'shop', delay: 'original' }),
      replay: (flags: object = {}) =>
        command(world, 'replay', {
          consumer: 'shop',
          from,
          to: new Date(clock.now()).toISOString(),
          ...flags,
        }),
    },
    /** Lets the worker run a draft, unless it changes nothing. */
    run: async (draft: PlanReport) =>
      hasWork(draft) ? world.finish((await applyForWorker(world, draft.id)).id) : draft,
  };
}

export const dataOf = (customer: string, order: number): string => JSON.stringify({ customer, order });

export const hasWork = ({ items }: PlanReport): boolean => items.some(({ status }) => status === 'pending');
