/**
 * Resends the messages of a period that one consumer has no record of. The dry run reads the topic's retained messages
 * through a temporary subscription and copies the missing ones into the plan. The plan therefore publishes exactly the
 * messages that the dry run showed. Reading the topic again later would not work, because Pub/Sub delivers in any order
 * while a canary may wait for minutes.
 */
import { withSelected } from '../dead-letters/policies.ts';
import { forEachAtMost } from '../../async/pool.ts';
import { ATTRIBUTE } from '../../core/attributes.ts';
import { refused } from '../../core/errors.ts';
import { hashOf } from '../../core/hash.ts';
import type { Message } from '../../core/message.ts';
import { dedupIdOf } from '../../publish/identity.ts';
import { deadLetterId, findDeadLetter, nameByContent } from '../dead-letters/dead-letter.ts';
import type { DescribedFunction } from '../core/description.ts';
import { functionOf, notPossible } from '../core/desk.ts';
import * as parameter from '../core/parameters.ts';
import { type Candidate, changed, kind, type Run } from '../plans/kind.ts';
import {
  asReplayed,
  FORECASTS,
  forecast,
  placeOf,
  type Receipt,
  scheduleOf,
  send,
  verdictOn,
  withFixedDelay,
} from '../dead-letters/resend.ts';
import { create, readMessage, storeParts } from '../core/stored-messages.ts';

const PARAMETERS = {
  consumer: parameter.required(parameter.text('the function or subscriber that missed the messages')),
  from: parameter.required(parameter.time('published at or after this time')),
  to: parameter.required(parameter.time('published before this time')),
  unverified: parameter.flag('also send messages that may already have run'),
} as const;
type Replay = Run<parameter.InputOf<typeof PARAMETERS>>;

const CLASSES = {
  ...FORECASTS,
  unknown: 'The function keeps no record of such a message, so it may run twice. "unverified" sends it.',
  'beyond-records': `${FORECASTS['beyond-records']} "unverified" sends it.`,
  'dead-letter': 'It is a dead letter. Retry it from the Dead letters page.',
} as const;

/** A plan that is paused for longer than this loses its copies of the messages. */
const COPIES_KEPT_MS = 7 * 86_400_000;

/** Copies never change, so the item's version instead marks a message that has no further parts to read. */
const IN_ONE_RECORD = 'whole';

const copyId = (plan: string, messageId: string): string => `${plan}-${hashOf(messageId)}`;

function routeOf({ desk, input }: Replay) {
  const receiver = functionOf(desk.description.functions, input.consumer);
  const { returnTopic: topic, consumer } = receiver;
  if (topic === undefined)
    throw notPossible(
      `The description has no returnTopic for ${consumer}, so Desk cannot send messages to only that consumer.`,
    );
  return { topic, consumer, receiver };
}

/** `standsFor` returns whether a dead letter found by content is this message, and not an identical one. */
async function judge(
  { desk, input }: Replay,
  receiver: DescribedFunction,
  message: Message,
  standsFor: (deadLetter: string) => boolean,
) {
  const judged = (name: keyof typeof CLASSES, note?: string) => {
    const isUnverified = name === 'unknown' || name === 'beyond-records';
    return { class: name, note, isIncluded: name === 'runs' || (isUnverified && input.unverified) };
  };
  const expected = await forecast(desk, receiver, message);
  if (expected.class === 'duplicate') return judged('duplicate');
  const { consumer, source } = receiver;
  const isUnnamed = message.attributes[ATTRIBUTE.dedupId] === `${source}/${message.id}`;
  for (const named of isUnnamed ? [message, nameByContent(consumer, message)] : [message]) {
    const dead = await findDeadLetter(desk.records, deadLetterId(consumer, named));
    if (dead === undefined) continue;
    if (named === message || standsFor(dead.id))
      return judged('dead-letter', `${dead.id}, ${dead.value.state}`);
    if (expected.class === 'runs') return judged('unknown', `an identical message is dead letter ${dead.id}`);
  }
  return judged(expected.class, expected.note);
}

export const replay = kind<typeof PARAMETERS, Receipt>({
  name: 'replay',
  title: 'Replay a period',
  summary: 'Drafts a plan that resends the messages that one consumer missed. The topic must retain them.',
  role: 'operator',
  parameters: PARAMETERS,
  classes: CLASSES,
  isRepeatable: false,

  async *candidates(run, remark) {
    const { desk, plan, input } = run;
    const { topic, consumer, receiver } = routeOf(run);
    const period = { fromMs: Date.parse(input.from), toMs: Date.parse(input.to) };
    if (period.toMs <= period.fromMs || period.toMs > desk.clock.now())
      throw refused('to', input.to, 'a time after from, and not in the future');
    const seen = new Set<string>();
    const matched = new Set<string>();
    const isFirstMatch = (id: string): boolean => matched.size < matched.add(id).size;
    let bytes = 0;
    let isEmpty = true;
    for await (const batch of desk.retained(receiver, `replay-${plan}`, period)) {
      const candidates: Candidate[] = [];
      await forEachAtMost(10, batch, async (retained) => {
        const { id } = retained;
        if (seen.has(id)) return;
        seen.add(id);
        const { message: selected, failure } = withSelected(receiver, retained, true);
        const message = withFixedDelay(asReplayed(selected, dedupIdOf(selected, receiver)));
        const judged =
          failure === undefined
            ? await judge(run, receiver, message, isFirstMatch)
            : ({ class: 'fails-again', note: failure, isIncluded: false } as const);
        const list = (version: string): void => {
          const place = { ...placeOf(message), ...scheduleOf(consumer, message, true) };
          candidates.push({ id, version, consumer, ...judged, ...place });
        };
        if (!judged.isIncluded) return list('');
        const owner = {
          collection: 'plans',
          id: copyId(plan, id),
          expiresAtMs: desk.clock.now() + COPIES_KEPT_MS,
        } as const;
        const stored = await storeParts(desk.records, owner, message);
        await create(desk.records, { ...owner, value: stored.parts, bytes: stored.bytes });
        isEmpty = false;
        bytes += message.data.length;
        list(stored.parts.length === 0 ? IN_ONE_RECORD : '');
      });
      yield* candidates;
    }
    remark(
      `The dry run read ${seen.size} message${seen.size === 1 ? '' : 's'} matching the subscription’s filter.`,
    );
    if (isEmpty) return;
    remark(
      'Pub/Sub does not signal that it has delivered the whole period. Repeat the dry run when this plan is done.',
    );
    remark(
      `It publishes up to ${bytes} bytes to ${topic}. No other subscription of ${receiver.sourceTopic} gets anything.`,
    );
  },

  async act(run, item) {
    const { desk, plan } = run;
    const route = routeOf(run);
    const id = copyId(plan, item.id);
    const parts =
      item.version === IN_ONE_RECORD ? undefined : await desk.records.get<readonly string[]>('plans', id);
    const message = await readMessage(desk.records, 'plans', [id, ...(parts?.value ?? [])]);
    const now = await judge(run, route.receiver, message, () => item.class === 'runs');
    return now.isIncluded ? send(desk, route, message, 0) : changed(`its case is now ${now.class}`);
  },

  confirm: ({ desk }, _, sent) => verdictOn(desk, sent),
});
