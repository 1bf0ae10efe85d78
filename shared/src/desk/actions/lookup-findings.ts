/** Turns the records that Look up found into findings: a verdict, next steps and timeline events for each. */
import { type Cell, type Link, link } from '../core/view.ts';
import type { FoundLetter } from '../diagnosis/find-dead-letters.ts';
import type { Answer } from '../diagnosis/lookup.ts';
import { type Found, isEvidence } from '../diagnosis/search.ts';
import { timesText } from '../diagnosis/stream-text.ts';

type Tone = 'good' | 'warning' | 'error';

/** `at` is undefined if the stores keep no time for the event. Such events come last. */
type Event = Readonly<{ at: string | undefined; title: string; tone?: Tone; details?: readonly Cell[] }>;

export type Finding = Readonly<{
  /** The lowest rank is the best explanation for a message that has not arrived. */
  rank: number;
  tone: Tone;
  verdict: string;
  steps: readonly Link[];
  events: readonly Event[];
}>;

const LETTER_RANKS = { open: 1, discarded: 6, relaunched: 9, settled: 9 } as const;

const STATES: Readonly<Record<Answer['state'], readonly [rank: number, tone: Tone, label: string]>> = {
  blocked: [0, 'error', 'Blocked'],
  waiting: [2, 'warning', 'Waiting'],
  interrupted: [3, 'warning', 'Interrupted'],
  'in progress': [4, 'good', 'In progress'],
  unknown: [5, 'error', 'Unknown'],
  'not delivered': [7, 'warning', 'Not delivered'],
  done: [8, 'good', 'Done'],
  expired: [8, 'good', 'Done'],
  'no record': [10, 'warning', 'Not received'],
};

export const findingsOf = ({ answers, deadLetters }: Found): readonly Finding[] =>
  [
    ...deadLetters.map(explainLetter),
    ...answers
      .filter((answer) => isEvidence(answer) && !isDeadLettered(answer, deadLetters))
      .map((answer) => explainAnswer(answer, deadLetters)),
  ].toSorted((one, other) => one.rank - other.rank);

/** A stream also moves past a message that it has dead-lettered, so its `done` does not mean success. */
export const isDeadLettered = (
  { consumer, state, foundBy }: Answer,
  letters: readonly FoundLetter[],
): boolean =>
  state === 'done' &&
  letters.some(
    (letter) =>
      letter.consumer === consumer &&
      (letter.state === 'open' || letter.state === 'discarded') &&
      letter.number !== undefined &&
      letter.number === foundBy.number,
  );

function changeOf({ state, isEdited, isReplaced }: FoundLetter): string {
  if (state === 'discarded' && !isReplaced) return 'discarded';
  return isEdited ? 'edited and retried' : 'retried';
}

/** The dead letter whose retry led to this success. After a conflict, the record belongs to the other message. */
const findRetried = ({ consumer, state, foundBy }: Answer, letters: readonly FoundLetter[]) =>
  letters.find(
    (letter) =>
      state === 'done' &&
      letter.consumer === consumer &&
      (letter.state === 'relaunched' || letter.state === 'settled') &&
      (foundBy.number === undefined
        ? (foundBy.dedupId ?? foundBy.messageId) !== undefined && letter.reason !== 'DEDUP_CONFLICT'
        : letter.number === foundBy.number),
  );

/** A success after a retry is more relevant than another consumer's plain success. */
const RECOVERED_RANK = 7.5;

const published = (at: string | undefined): readonly Event[] =>
  at === undefined ? [] : [{ at, title: 'Published' }];

function explainLetter(letter: FoundLetter): Finding {
  const { id, consumer, state, attempts, changed } = letter;
  const error = letter.error === '' ? letter.reason : `${letter.reason}: ${letter.error}`;
  const open = link('Open the dead letter', 'dead-letters show', { id });
  const change = changeOf(letter);
  const subject = letter.number === undefined ? 'it' : `message ${letter.number}`;
  const events: Event[] = [
    ...published(letter.publishedAt),
    {
      at: letter.firstSeenAt,
      title: `Dead-lettered by ${consumer}`,
      tone: 'error',
      details: [attempts === 1 ? error : '', open],
    },
  ];
  if (attempts > 1) {
    const details = [error, `It has been dead-lettered ${timesText(attempts)}.`];
    events.push({
      at: letter.lastSeenAt,
      title: `Dead-lettered again by ${consumer}`,
      tone: 'error',
      details,
    });
  }
  if (state !== 'open') {
    const title = `${upperFirst(change)}${changed ? ` by ${changed.by}` : ''}`;
    const plan = changed?.plan && link('Open the plan', 'plans show', { id: changed.plan });
    events.push({ at: changed?.at, title, details: [plan] });
  }
  return {
    rank: LETTER_RANKS[letter.isReplaced ? 'relaunched' : state],
    tone: state === 'open' ? 'error' : 'warning',
    verdict: `Dead-lettered by ${consumer}${state === 'open' ? '' : `, then ${change}`}: ${subject} failed with ${error}`,
    steps: [open],
    events,
  };
}

const upperFirst = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);
const lowerFirst = (text: string): string => text.charAt(0).toLowerCase() + text.slice(1);

function labelOf({ state, dueAt, missing }: Answer): string {
  if (state !== 'waiting') return STATES[state][2];
  if (dueAt !== undefined) return 'Delayed';
  return missing === undefined ? 'Held' : 'Held behind a gap';
}

function explainAnswer(answer: Answer, letters: readonly FoundLetter[]): Finding {
  const { consumer, state, text } = answer;
  const [rank, tone] = STATES[state];
  const label = `${labelOf(answer)} at ${consumer}`;
  const retried = findRetried(answer, letters);
  const after = retried === undefined ? '' : ` after it was ${changeOf(retried)}`;
  return {
    rank: retried === undefined ? rank : RECOVERED_RANK,
    tone,
    verdict: `${STATES[state][2]} at ${consumer}${after}: ${state === 'unknown' ? text : lowerFirst(text)}${hintFor(answer)}`,
    steps: stepsOf(answer),
    events: [...published(answer.publishedAt), ...eventsOf(answer, { title: label, tone })],
  };
}

const hintFor = ({ state, dueAt, foundBy }: Answer): string =>
  state === 'waiting' && dueAt !== undefined && foundBy.scheduleKey === undefined
    ? ' Only a message with a scheduleKey can be moved or cancelled.'
    : '';

function stepsOf({ consumer, state, isOverdue, missing, foundBy }: Answer): readonly Link[] {
  const { sequenceKey, scheduleKey, number } = foundBy;
  return [
    sequenceKey !== undefined && link('Open the stream', 'streams show', { consumer, key: sequenceKey }),
    missing !== undefined &&
      missing !== number &&
      link(`Look up message ${missing}`, 'lookup', { q: `${sequenceKey}#${missing}`, consumer }),
    scheduleKey !== undefined && link('Open the schedule', 'schedules show', { consumer, key: scheduleKey }),
    (state === 'unknown' || isOverdue === true) && link('Run the health checks', 'doctor'),
  ].filter((step) => step !== false);
}

function eventsOf(answer: Answer, current: Readonly<{ title: string; tone: Tone }>): readonly Event[] {
  const { consumer, state, text, since, doneAt, dueAt, countsUntil } = answer;
  if (state === 'unknown') return [];
  if (state === 'waiting' && dueAt !== undefined)
    return [
      { at: since ?? answer.publishedAt, ...current },
      { at: dueAt, title: `Due at ${consumer}` },
    ];
  if (state === 'done' && countsUntil !== undefined)
    return [
      { at: doneAt, ...current, details: [answer.messageId && `Message ID ${answer.messageId}`] },
      {
        at: countsUntil,
        title: `The record at ${consumer} expires`,
        details: ['After this time, a copy runs again.'],
      },
    ];
  // A stream may have begun to wait before this message was published.
  const heldAt = since && answer.publishedAt && answer.publishedAt > since ? answer.publishedAt : since;
  return [{ at: doneAt ?? heldAt, ...current, details: [text] }];
}
