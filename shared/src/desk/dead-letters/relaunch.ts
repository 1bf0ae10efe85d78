/**
 * Retries dead letters, by default through the consumer's return topic, which has no other subscriber. A dead letter
 * becomes `relaunched` before the publish and `settled` after the result is confirmed. After a crash in between, the
 * next driver publishes it again with the same `dedupId`.
 */
import { asksForDelay, ATTRIBUTE, SEQUENCE_ATTRIBUTES, without } from '../../core/attributes.ts';
import type { MESSAGE_CODES } from '../../core/codes.ts';
import { fullName } from '../../environment/index.ts';
import { refused, textOf, TransientError } from '../../core/errors.ts';
import type { Message } from '../../core/message.ts';
import { resentAs } from '../../core/resent.ts';
import type { Desk } from '../core/desk.ts';
import * as parameter from '../core/parameters.ts';
import { changed, DONE, failed, kind } from '../plans/kind.ts';
import {
  FORECASTS,
  forecast,
  placeOf,
  type Receipt,
  scheduleOf,
  send,
  verdictOn,
  withFixedDelay,
} from './resend.ts';
import { link, type Values } from '../core/view.ts';
import { changedSince, OF_DEAD_LETTERS, update } from './changes.ts';
import { type DeadLetter, findDeadLetter, messageOf, readDeadLetter } from './dead-letter.ts';
import { asFirstArrival, knowsTiming, withSelected } from './policies.ts';
import { candidatesOf, LEFT_OUT, SELECTION, selectionOf } from './selection.ts';

export const OPTIONS = {
  delay: parameter.advanced(
    parameter.choice('count a delay from the first publish, restart it, or drop it', [
      'original',
      'restart',
      'drop',
    ]),
  ),
  unordered: parameter.advanced(parameter.flag('send late messages without their sequence number')),
  force: parameter.advanced(parameter.flag('also send messages that may fail again or run twice')),
  topic: parameter.advanced(
    parameter.text(
      'publish to every subscriber of this topic (default: only the consumer that failed gets the message)',
    ),
  ),
} as const;
export type Options = Partial<parameter.InputOf<typeof OPTIONS>>;

/** What a retry would do with one dead letter. */
export const PREDICTIONS = {
  ...FORECASTS,
  unordered: 'Will be delivered without its sequence number, out of order.',
  'delayed-again': 'Has a delay, which would start again.',
  damaged: 'Cannot be retried: the message is lost, so its publisher must send it again.',
  'no-topic': 'Cannot be sent to its consumer only, because that consumer has no return topic.',
  ...LEFT_OUT,
} as const;

const CLASSES = {
  ...PREDICTIONS,
  'fails-again': `${FORECASTS['fails-again']} Edit it first, or use "force" if you have changed the consumer.`,
  'dedup-conflict': `${FORECASTS['dedup-conflict']} Edit it with "newDedupIds" first.`,
  invalid: `${FORECASTS.invalid} Edit it first.`,
  late: `${FORECASTS.late} "unordered" sends it without its number.`,
  'beyond-records': `${FORECASTS['beyond-records']} "force" sends it.`,
  tied: `${FORECASTS.tied} With "force", this message wins.`,
  'delayed-again': `${PREDICTIONS['delayed-again']} Set "delay" to original, restart or drop.`,
  'no-topic': `${PREDICTIONS['no-topic']} Name a "topic".`,
} as const;
export type Judged = Readonly<{ class: keyof typeof CLASSES; note?: string | undefined; mayHaveRun?: true }>;

/**
 * Predictions from the dead-letter reason, used if the stores give no better one. `fails-again` means that the message
 * itself is the cause, so only an edit helps. For other reasons, the forecast detects the cause or an operator may have
 * fixed it.
 */
const BY_REASON: ReadonlyMap<string, 'damaged' | 'fails-again'> = new Map<
  keyof typeof MESSAGE_CODES,
  'damaged' | 'fails-again'
>([
  ['INVALID_BODY', 'damaged'],
  ['PAYLOAD_DAMAGED', 'damaged'],
  ['PAYLOAD_MISSING', 'damaged'],
  ['UNREADABLE_MESSAGE', 'damaged'],
  ['UNREADABLE_TASK', 'damaged'],
  ['ATTRIBUTE_REFUSED', 'fails-again'],
  ['EMPTY_MESSAGE', 'fails-again'],
  ['INVALID_ATTRIBUTE', 'fails-again'],
  ['KEY_CONFLICT', 'fails-again'],
  ['LIMIT_EXCEEDED', 'fails-again'],
  ['RESERVED_ATTRIBUTE', 'fails-again'],
  ['SAGA_ID_CONFLICT', 'fails-again'],
  ['SAGA_UNKNOWN', 'fails-again'],
  ['TASK_TOO_LARGE', 'fails-again'],
]);

export const FORCED: readonly Judged['class'][] = ['fails-again', 'dedup-conflict', 'beyond-records', 'tied'];

export const isIncluded = ({ class: name }: Judged, { force }: Options): boolean =>
  name === 'runs' || name === 'unordered' || name === 'unknown' || (FORCED.includes(name) && force === true);

/** `receiver` is the dead letter's own consumer, if `topic` reaches it. */
function routeOf({ description }: Desk, { consumer }: DeadLetter, options: Options) {
  const { project, functions } = description;
  const described = functions.find((one) => one.consumer === consumer);
  if (options.topic === undefined) return { topic: described?.returnTopic, receiver: described };
  const topic = fullName(project, 'topics', 'topic', options.topic);
  const isDescribed = functions.some(
    ({ sourceTopic, targetTopic }) => topic === sourceTopic || topic === targetTopic,
  );
  // The owner of any other project could grant Desk publish access and then read the messages.
  if (!isDescribed && !topic.startsWith(`projects/${project}/`))
    throw refused('topic', topic, `a topic of the project ${project}, or of the description`);
  const isOwn = topic === described?.sourceTopic || topic === described?.returnTopic;
  return { topic, receiver: isOwn ? described : undefined };
}

function prepare(message: Message, { delay }: Options, isUnordered: boolean): Message {
  const dropped = [
    ...(delay === 'drop' ? [ATTRIBUTE.delay] : []),
    ...(isUnordered ? SEQUENCE_ATTRIBUTES : []),
  ];
  const timed = delay === 'original' ? withFixedDelay(message) : message;
  const prepared = { ...timed, attributes: without(timed.attributes, dropped) };
  return isUnordered ? resentAs(prepared, 'unordered') : prepared;
}

/** Pub/Sub's own dead letters have no selected values, unless the message had already returned from a delay. */
const isUnselected = ({ reason, hasReturned }: DeadLetter, { attributes }: Message): boolean =>
  reason === 'SELECTOR_FAILED' ||
  (reason === 'MAX_DELIVERY_ATTEMPTS' && !(hasReturned ?? ATTRIBUTE.deliveredAfter in attributes));

async function judge(
  desk: Desk,
  letter: DeadLetter,
  stored: Message,
  options: Options,
  isUnordered: boolean,
): Promise<Judged> {
  const byReason = BY_REASON.get(letter.reason);
  if (byReason === 'damaged') return { class: byReason };
  const { topic, receiver } = routeOf(desk, letter, options);
  if (topic === undefined) return { class: 'no-topic' };
  const { message, failure } = withSelected(receiver, stored, isUnselected(letter, stored));
  if (failure !== undefined) return { class: 'fails-again', note: failure };
  const expected = await forecast(desk, receiver, prepare(message, options, isUnordered));
  // Its stream counts it as done, although it has not run.
  if (
    letter.reason === 'EXPIRED' &&
    expected.class === 'duplicate' &&
    !isUnordered &&
    ATTRIBUTE.sequence in message.attributes
  )
    return { class: 'late', note: 'it expired, and its stream continued without it' };
  if (!isIncluded(expected, options)) return expected;
  const hasDelay = asksForDelay(message.attributes);
  if (hasDelay && options.delay === undefined) return { class: 'delayed-again' };
  const isAltered = letter.edits.length > 0 || (hasDelay && options.delay === 'drop');
  // With `force` a tie replaces a schedule, so the operator must see it under its own name.
  if (byReason === undefined || isAltered || expected.class === 'tied') return expected;
  return { class: byReason, note: letter.reason };
}

/**
 * Predicts the result of a retry. Returns `unknown` if a store does not respond. The plan checks again before it sends.
 */
export async function dryRun(
  desk: Desk,
  letter: DeadLetter,
  message: Message,
  options: Options = {},
): Promise<Judged> {
  try {
    const judged = await judge(desk, letter, message, options, false);
    if (judged.class !== 'late' || options.unordered !== true) return judged;
    const unordered = await judge(desk, letter, message, options, true);
    if (!isIncluded(unordered, options)) return unordered;
    const mayRunTwice = judged.mayHaveRun === true && unordered.class === 'unknown';
    return {
      class: mayRunTwice && options.force !== true ? 'beyond-records' : 'unordered',
      note: judged.note,
    };
  } catch (error) {
    if (error instanceof TransientError) return { class: 'unknown', note: textOf(error) };
    throw error;
  }
}

const PARAMETERS = { ...SELECTION, ...OPTIONS };

export const relaunch = kind<typeof PARAMETERS, Receipt>({
  ...OF_DEAD_LETTERS,
  name: 'dead-letters relaunch',
  title: 'Retry dead letters',
  summary: 'Drafts a plan that sends dead letters to their consumer again. The dry run predicts each result.',
  parameters: PARAMETERS,
  classes: CLASSES,
  instead(input, classes) {
    const has = (...names: readonly Judged['class'][]): boolean =>
      names.some((name) => classes.includes(name));
    const again = (text: string, options: Options) =>
      link(text, 'dead-letters relaunch', { ...input, ...options });
    const edit = (text: string, edits: Values = {}) =>
      link(text, 'dead-letters edit', { ...selectionOf(input), ...edits });
    return [
      has('dedup-conflict') && edit('Give each a new dedupId', { set: [], newDedupIds: true }),
      has('invalid', 'fails-again') && edit('Edit them'),
      has('dedup-conflict', 'fails-again', 'beyond-records') &&
        again('Send them regardless', { force: true }),
      has('late') && again('Send them without their numbers', { unordered: true }),
      has('delayed-again') && again('Send them for their original time', { delay: 'original' }),
      classes.every((name) => name === 'duplicate' || name === 'replaced') &&
        link('Discard them', 'dead-letters discard', selectionOf(input)),
    ];
  },
  discloses: ({ topic }) => topic !== undefined,
  candidates: ({ desk, input }, remark) =>
    candidatesOf(desk.records, ['open'], input, async (letter) => {
      const message = await messageOf(desk.records, letter);
      const judged = await dryRun(desk, letter, message, input);
      const place = { ...placeOf(message), ...scheduleOf(letter.consumer, message, false) };
      if (!isIncluded(judged, input)) return { ...judged, ...place, isIncluded: false };
      const { topic, receiver } = routeOf(desk, letter, input);
      const reach =
        topic === receiver?.returnTopic ? `only ${letter.consumer}` : 'every subscription of that topic';
      remark(`It publishes to ${topic}, which reaches ${reach}.`);
      return {
        ...judged,
        ...place,
        isIncluded: true,
        ...(receiver && { consumer: receiver.consumer }),
      };
    }),

  async act({ desk, plan, input }, item) {
    const stored = await findDeadLetter(desk.records, item.id);
    const isRepeat = stored?.value.plan === plan;
    if (stored === undefined || (!isRepeat && stored.version !== item.version)) return changedSince(stored);
    const letter = stored.value;
    if (isRepeat && letter.state === 'settled') return DONE;
    if (isRepeat && letter.state === 'open') return cameBack(letter);
    const { topic, receiver } = routeOf(desk, letter, input);
    if (topic === undefined) return changed('its consumer no longer has a return topic');
    const message = await messageOf(desk.records, letter);
    const isUnordered = item.class === 'unordered';
    const now = await judge(desk, letter, message, input, isUnordered);
    const isUnseenTie = now.class === 'tied' && item.class !== 'tied';
    // In a repeat, a duplicate is this plan's own first publish.
    if (isUnseenTie || (!isIncluded(now, input) && !(isRepeat && now.class === 'duplicate'))) {
      if (isRepeat) await update(desk, stored, { state: 'open' });
      return changed(`its case is now ${now.class}`);
    }
    if (!isRepeat) await update(desk, stored, { state: 'relaunched', plan });
    const selected = withSelected(receiver, message, isUnselected(letter, message));
    const prepared = prepare(selected.message, input, isUnordered);
    const route = { topic, receiver, consumer: letter.consumer, hasExpired: letter.reason === 'EXPIRED' };
    const isUnread =
      selected.failure !== undefined || (isUnselected(letter, message) && !knowsTiming(receiver));
    return send(desk, route, isUnread ? asFirstArrival(prepared, letter.reason) : prepared);
  },

  async confirm({ desk, plan }, item, sent) {
    const verdict = await verdictOn(desk, sent);
    const stored = await readDeadLetter(desk.records, item.id);
    if (stored.value.plan !== plan) return verdict ?? changedSince(stored);
    if (stored.value.state === 'open') return cameBack(stored.value);
    // Without evidence this may be the only copy, so it stays relaunched and does not expire.
    if (verdict === undefined || verdict.status === 'unknown') return verdict;
    // A failure that leaves this dead letter relaunched has stored the message elsewhere: in its stream, or as another one.
    await update(desk, stored, { state: 'settled' });
    return verdict;
  },

  async abandon({ desk, plan }, item) {
    const stored = await findDeadLetter(desk.records, item.id);
    if (stored?.value.plan === plan && stored.value.state === 'relaunched')
      await update(desk, stored, { state: 'open' });
  },
});

const cameBack = ({ reason, error }: DeadLetter) => failed(`it is open again: ${reason}: ${error}`);
