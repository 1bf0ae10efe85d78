/**
 * The plans for stopped streams: resume, skip, repair and fill.
 *
 * An item's version identifies the failed message or the gap. Messages that are held after the dry run do not change it,
 * but a stream that has moved is left unchanged. Only a repair continues within its gap, because it advances the stream
 * in steps.
 */
import { forEachAtMost } from '../../async/pool.ts';
import { ATTRIBUTE } from '../../core/attributes.ts';
import { codeOf, refusedAs } from '../../core/errors.ts';
import type { Message } from '../../core/message.ts';
import type { StreamDetails } from '../../order/admin.ts';
import { relay } from '../../outbox/relay.ts';
import { CONSUMER } from '../core/consumers.ts';
import { notPossible, streamRefOf } from '../core/desk.ts';
import * as parameter from '../core/parameters.ts';
import { type Candidate, changed, DONE, failed, type Kind, kind, pagesOf, type Run } from '../plans/kind.ts';
import type { Item } from '../plans/plan.ts';
import { asRepeatable, forecast, type Receipt, send, verdictOn } from '../dead-letters/resend.ts';
import { rangeText } from '../diagnosis/stream-text.ts';
import { operationsOf, ORDERED, SWEEP_NOTE } from './streams.ts';
import { link } from '../core/view.ts';

const SELECTION = {
  keys: parameter.list('the sequenceKey of each stream'),
  consumer: CONSUMER,
  state: {
    ...parameter.choice('select all streams in this state, and give no keys', ['blocked', 'waiting']),
    isAdvanced: true,
  },
  error: { ...parameter.text('only blocked streams whose error contains this text'), isAdvanced: true },
} as const;
type OfConsumer = Run<Readonly<{ consumer: string | undefined }>>;

const OF_STREAMS = {
  role: 'operator',
  operand: 'keys',
  parameters: SELECTION,
  isRepeatable: true,
  page: ({ consumer }: OfConsumer['input'], { id }: Item) => ({
    action: 'streams show',
    input: { consumer, key: id },
  }),
} as const;

function open({ desk, input }: OfConsumer, key: string) {
  const described = ORDERED.named(desk, input);
  const operations = operationsOf(desk, described);
  const ref = streamRefOf(described, key);
  return { described, operations, ref, inspect: () => operations.inspect(ref) };
}

const versionOf = ({ last, poison, gap }: StreamDetails): string =>
  `${last}/${poison?.at.getTime()}/${gap?.to}`;
const gapEndOf = ({ version }: Item): number => Number(version.split('/').at(-1));
const MOVED = changed('the stream has changed since the dry run');
const NO_STREAM = { 'no-stream': 'The consumer has received no message with this key.' } as const;

async function* keysOf({
  desk,
  input,
}: Run<parameter.InputOf<typeof SELECTION>>): AsyncGenerator<readonly string[], void> {
  const { keys, state } = input;
  if ((keys.length === 0) === (state === undefined))
    throw refusedAs('The selection', 'missing or ambiguous', 'either keys or a state');
  if (state === undefined) return yield keys;
  const described = ORDERED.named(desk, input);
  const { source } = streamRefOf(described, '');
  yield* pagesOf(async (page) => {
    const { streams, next } = await desk
      .storesOf(described)
      .streams.list(described.consumer, { state, limit: 200, ...page });
    return { items: streams.flatMap(({ ref }) => (ref.source === source ? ref.key : [])), next };
  });
}

async function* candidatesOf(
  run: Run<parameter.InputOf<typeof SELECTION>>,
  judge: (stream: StreamDetails) => Promise<Omit<Candidate, 'id' | 'version'>>,
): AsyncGenerator<Candidate> {
  for await (const keys of keysOf(run)) {
    const candidates: Candidate[] = [];
    await forEachAtMost(10, keys, async (id) => {
      const { inspect, ref } = open(run, id);
      const stream = await inspect();
      if (stream === undefined) candidates.push({ id, version: '', class: 'no-stream', isIncluded: false });
      else if (poisonText(stream).includes(run.input.error ?? ''))
        candidates.push({ id, version: versionOf(stream), consumer: ref.consumer, ...(await judge(stream)) });
    });
    yield* candidates;
  }
}

const poisonText = ({ poison }: StreamDetails): string =>
  poison === undefined ? '' : `number ${poison.number}: ${poison.code}: ${poison.text}`;

/** Returns undefined while the stream may still pass `number`. */
function judgeProgress(stream: StreamDetails | undefined, number: number) {
  if (stream === undefined) return MOVED;
  if (stream.last >= number) return DONE;
  return stream.poison && failed(`it is blocked at ${poisonText(stream)}`);
}

const resume = kind({
  ...OF_STREAMS,
  name: 'streams resume',
  title: 'Resume streams',
  summary: 'Retries the failed message of each blocked stream. Fix the cause first.',
  classes: {
    blocked: 'The next sweep retries the failed message, within a minute by default.',
    'not-blocked': 'The stream is not blocked.',
    ...NO_STREAM,
  },
  candidates: (run) =>
    candidatesOf(run, async (stream) =>
      stream.poison
        ? { class: 'blocked', isIncluded: true, note: poisonText(stream) }
        : { class: 'not-blocked', isIncluded: false },
    ),
  async act(run, { id, version }) {
    const { operations, ref, inspect } = open(run, id);
    const stream = await inspect();
    if (stream === undefined || versionOf(stream) !== version) return MOVED;
    await operations.resume(ref);
    return { status: 'sent', receipt: stream.next };
  },
  confirm: async (run, { id }, { receipt }: Readonly<{ receipt: number }>) =>
    judgeProgress(await open(run, id).inspect(), receipt),
});

const skip = kind({
  ...OF_STREAMS,
  name: 'streams skip',
  title: 'Skip failed or missing messages',
  summary: 'Continues each stream without its failed message or its missing numbers.',
  warning: 'This cannot be undone.',
  classes: {
    poison: 'The message becomes a dead letter, and the stream continues after it.',
    gap: 'The stream continues without these numbers. If one arrives later, it becomes a dead letter.',
    'not-held-up': 'The stream has no failed or missing message.',
    ...NO_STREAM,
  },
  candidates: (run) =>
    candidatesOf(run, async (stream) => {
      if (stream.poison) return { class: 'poison', isIncluded: true, note: poisonText(stream) };
      if (stream.gap) return { class: 'gap', isIncluded: true, note: `number ${rangeText(stream.gap)}` };
      return { class: 'not-held-up', isIncluded: false };
    }),
  async act(run, { id, version }) {
    const { operations, ref, inspect } = open(run, id);
    const stream = await inspect();
    if (stream === undefined || versionOf(stream) !== version) return MOVED;
    return (await operations.skip(ref, stream.poison?.number ?? stream.gap?.to ?? stream.next))
      ? { ...DONE, note: SWEEP_NOTE }
      : MOVED;
  },
});

/** The relay's page size. Each row may hold 1 MB. */
const ROWS_A_PAGE = 25;

/** Whether the outbox has the first of these numbers, and which of them an operator has skipped there. */
async function lookInOutbox(
  run: OfConsumer,
  key: string,
  { from, to }: Readonly<{ from: number; to: number }>,
) {
  const { outbox } = run.desk.storesOf(ORDERED.named(run.desk, run.input));
  const ref = await outbox.streamOf(key);
  const skipped: number[] = [];
  if (ref === undefined) return { hasFirst: false, skipped };
  for (let last = from - 1; last < to; ) {
    const rows = await outbox.after(ref, last, Math.min(ROWS_A_PAGE, to - last));
    if (last < from && rows[0]?.place.number !== from) return { hasFirst: false, skipped };
    for (const { isSkipped, place } of rows) if (isSkipped && place.number <= to) skipped.push(place.number);
    last = rows.at(-1)?.place.number ?? to;
  }
  return { hasFirst: true, skipped };
}

const repair = kind({
  ...OF_STREAMS,
  name: 'streams repair',
  title: 'Repair gaps',
  summary: 'Publishes missing messages again from the outbox.',
  classes: {
    'in-outbox': 'The outbox publishes the numbers again to their topic, so all its subscribers get a copy.',
    'skipped-in-outbox':
      'The outbox also publishes rows that an operator has skipped, to all subscribers. To prevent that, fill them in first.',
    'not-in-outbox': 'The outbox does not have the first missing number. Fill it in, or skip it.',
    'no-gap': 'No number is missing.',
    ...NO_STREAM,
  },
  instead: ({ keys, consumer, state, error }, classes, first) => [
    first.class === 'not-in-outbox' && link('Fill in a number', 'streams fill', { consumer, key: first.id }),
    classes.every((name) => name === 'not-in-outbox') &&
      link('Skip the gaps', 'streams skip', { keys, consumer, state, error }),
  ],
  candidates: (run) =>
    candidatesOf(run, async ({ key, gap }) => {
      if (gap === undefined) return { class: 'no-gap', isIncluded: false };
      const { hasFirst, skipped } = await lookInOutbox(run, key, gap);
      const note = `number ${rangeText(gap)}`;
      if (!hasFirst) return { class: 'not-in-outbox', isIncluded: false, note };
      if (skipped.length === 0) return { class: 'in-outbox', isIncluded: true, note };
      return {
        class: 'skipped-in-outbox',
        isIncluded: true,
        note: `${note}; skipped: ${skipped.join(', ')}`,
      };
    }),
  async act(run, item) {
    const { described, inspect } = open(run, item.id);
    const stream = await inspect();
    if (stream === undefined || stream.last >= gapEndOf(item)) return MOVED;
    const { gap, next } = stream;
    if (gap === undefined) return { status: 'sent', receipt: next };
    const { publisher, clock, log, storesOf } = run.desk;
    const { outbox, payloads } = storesOf(described);
    try {
      const numbers = await relay(outbox, publisher, { clock, log, payloads }).repair.republish(item.id, gap);
      const receipt = numbers.findLast((number, index) => number === next + index);
      return receipt === undefined
        ? failed(`the outbox did not publish number ${next}`)
        : { status: 'sent', receipt };
    } catch (error) {
      // The engine retries this error, but only an operator can unblock an outbox.
      const ref = codeOf(error) === 'OUTBOX_PENDING' ? await outbox.streamOf(item.id) : undefined;
      const blocked = ref && (await outbox.readStream(ref)).state?.blocked;
      if (blocked === undefined) throw error;
      return failed(`the outbox is blocked at number ${blocked.number}: ${blocked.code}: ${blocked.text}`);
    }
  },
  async confirm(run, item, { receipt }: Readonly<{ receipt: number }>) {
    const stream = await open(run, item.id).inspect();
    const needsMore = stream?.gap !== undefined && stream.last >= receipt;
    return judgeProgress(stream, gapEndOf(item)) ?? (needsMore ? { status: 'pending' } : undefined);
  },
});

const FILL = {
  key: parameter.required(parameter.text('the sequenceKey of the stream')),
  consumer: CONSUMER,
  number: parameter.required(parameter.whole('the missing number', 1)),
  // The data is stored in the plan's own record.
  data: { ...parameter.bytes('the data of the message', 262_144), placeholder: 'FILE' },
  set: parameter.list('more attributes, as NAME=VALUE'),
} as const;

/** The message to fill in, or why the stream must not get it. */
async function filling(run: Run<parameter.InputOf<typeof FILL>>) {
  const { key, number, data = Buffer.alloc(0), set } = run.input;
  if (data.length + set.length === 0) throw refusedAs('The message', 'empty', 'data, set or both');
  const { described: receiver, inspect } = open(run, key);
  const { returnTopic: topic, consumer } = receiver;
  if (topic === undefined) return `the description has no return topic for ${consumer}`;
  const gap = (await inspect())?.gap;
  if (gap === undefined || number < gap.from || number > gap.to)
    return `the stream is not waiting for number ${number}`;
  const { hasFirst, skipped } = await lookInOutbox(run, key, { from: number, to: number });
  if (hasFirst && skipped.length === 0)
    return `the outbox has the original message ${number}: use streams repair`;
  const place = { [ATTRIBUTE.sequenceKey]: key, [ATTRIBUTE.sequence]: String(number) };
  const attributes = { ...parameter.parseAttributes('set', set), ...place };
  const made: Message = { id: run.plan, data, attributes, publishTime: new Date(run.desk.clock.now()) };
  const message = asRepeatable(made, `plan/${run.plan}`);
  const expected = await forecast(run.desk, receiver, message);
  return expected.class === 'runs'
    ? { message, topic, consumer, receiver }
    : (expected.note ?? `it is ${expected.class}`);
}

const fill = kind<typeof FILL, Receipt>({
  ...OF_STREAMS,
  name: 'streams fill',
  title: 'Fill in a missing number',
  warning: 'This cannot be undone.',
  summary: 'Sends a message that you write in place of a lost one.',
  role: 'editor',
  operand: 'key',
  parameters: FILL,
  classes: {
    filled:
      'Only this consumer receives your message. If the original arrives later and differs, it becomes a dead letter.',
  },
  async *candidates(run) {
    const found = await filling(run);
    if (typeof found === 'string') throw notPossible(found);
    yield {
      id: run.input.key,
      version: '',
      class: 'filled',
      isIncluded: true,
      note: `number ${run.input.number}`,
    };
  },
  async act(run) {
    const found = await filling(run);
    return typeof found === 'string' ? changed(found) : send(run.desk, found, found.message);
  },
  confirm: ({ desk }, _, sent) => verdictOn(desk, sent),
});

export const STREAM_KINDS: readonly Kind[] = [resume, skip, repair, fill];
