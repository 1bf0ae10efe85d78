/**
 * Reads what each consumer's stores record about one identifier. A missing record proves little, because records expire.
 * If a store fails, only its own consumer is reported as `unknown`.
 */
import { formatDuration, toMilliseconds } from '../../core/duration.ts';
import { refusedAs, textOf } from '../../core/errors.ts';
import { claimKey } from '../../dedup/identity.ts';
import { streamRef } from '../../order/options.ts';
import { hasLiveLease, isPerhapsJoined, isSkipped, pendingError } from '../../order/stream-state.ts';
import { latestRecordId } from '../../policies/latest/store.ts';
import { originMsOf } from '../../publish/origin.ts';
import { type Entry, type EntryState, entryId } from '../../schedules/entry.ts';
import type { Message } from '../../core/message.ts';
import { type Deployment, functionsOf, settingOf, usesLatest } from '../core/deployment.ts';
import type { DescribedFunction } from '../core/description.ts';
import { lastErrorText, messagesText } from './stream-text.ts';

export type Identifier = Readonly<{
  dedupId?: string | undefined;
  messageId?: string | undefined;
  sequenceKey?: string | undefined;
  /** Belongs to `sequenceKey`. */
  number?: number | undefined;
  /** Also finds the key of a debounced burst. */
  scheduleKey?: string | undefined;
  latestKey?: string | undefined;
}>;

/** Exactly one identifier. Without `consumer`, every consumer is searched. */
export type Question = Identifier & Readonly<{ consumer?: string | undefined }>;

/** Times are in RFC 3339. */
export type Status = Readonly<{
  state:
    | 'done'
    | 'in progress'
    | 'interrupted'
    | 'expired'
    | 'waiting'
    | 'blocked'
    | 'not delivered'
    | 'no record'
    | 'unknown';
  text: string;
  publishedAt?: string;
  /** When the stream began to wait or was blocked, or when the schedule last changed. */
  since?: string;
  doneAt?: string;
  /** When the lease or the record expires. */
  countsUntil?: string;
  dueAt?: string;
  isOverdue?: true;
  /** Further messages cannot postpone a debounced burst beyond this time. */
  dueBy?: string;
  /** The first number that the stream is waiting for. */
  missing?: number;
  /** The newest version that has started. */
  version?: string;
  messageId?: string;
  /** The delivery that holds or completed the claim. */
  owner?: string;
  fencingToken?: string;
}>;

/** `foundBy` is the identifier under which the store was read. */
export type Answer = Status & Readonly<{ consumer: string; foundBy: Identifier }>;

export const IDENTIFIERS = ['dedupId', 'messageId', 'sequenceKey', 'scheduleKey', 'latestKey'] as const;

/** Takes one to three reads per consumer. Rejects with ConfigError unless the question has exactly one identifier. */
export async function lookUp(
  deployment: Deployment,
  { consumer, ...foundBy }: Question,
): Promise<Readonly<{ answers: readonly Answer[] }>> {
  const given = IDENTIFIERS.filter((name) => foundBy[name] !== undefined);
  if (given.length !== 1)
    throw refusedAs('The identifier', given.join(' and ') || 'missing', `one of ${IDENTIFIERS.join(', ')}`);
  if ((foundBy.number === undefined) !== (foundBy.sequenceKey === undefined)) {
    const accepted = 'both sequenceKey and number, or neither';
    throw refusedAs('number', String(foundBy.number ?? 'missing'), accepted);
  }
  const answers = await Promise.all(
    functionsOf(deployment.description, consumer).map(async (described) => {
      const status = await readStatus(deployment, described, foundBy)?.catch(unknownStatus);
      return status === undefined ? [] : [{ consumer: described.consumer, ...status, foundBy }];
    }),
  );
  return { answers: answers.flat() };
}

export const unknownStatus = (error: unknown): Status => ({ state: 'unknown', text: textOf(error) });

/** Returns undefined if the consumer keeps no records of that kind. */
function readStatus(
  deployment: Deployment,
  described: DescribedFunction,
  { dedupId, messageId, sequenceKey, number = 1, scheduleKey, latestKey }: Identifier,
): Promise<Status> | undefined {
  const { claims, streams, delays } = described;
  if (claims && dedupId !== undefined) return readClaim(deployment, described, 'dedupId', dedupId);
  if (claims && messageId !== undefined) return readClaim(deployment, described, 'messageId', messageId);
  if (streams && sequenceKey !== undefined) return readNumber(deployment, described, sequenceKey, number);
  if (delays && delays.ledger !== 'off' && scheduleKey !== undefined)
    return readSchedule(deployment, described, scheduleKey);
  if (latestKey !== undefined && usesLatest(described)) return readVersion(deployment, described, latestKey);
  return undefined;
}

export const isoTime = (ms: number): string => new Date(ms).toISOString();

/** The format in which the pages print times. */
export const timeText = (ms: number): string => `${isoTime(ms).slice(0, 19).replace('T', ' ')} UTC`;

/** The first publish, also if the toolkit has forwarded the message since. */
export const publishTimeOf = ({ attributes, publishTime }: Message): string =>
  isoTime(originMsOf(attributes) ?? publishTime.getTime());

export const retentionOf = (described: DescribedFunction): number =>
  toMilliseconds(settingOf(described, 'DEDUP_RETENTION'));

const DUPLICATES =
  'Later copies are dropped and leave no record; they appear only in the log, at debug level.';

async function readClaim(
  { storesOf, clock }: Deployment,
  described: DescribedFunction,
  kind: 'dedupId' | 'messageId',
  value: string,
): Promise<Status> {
  const retentionMs = retentionOf(described);
  const seen = await storesOf(described).claim(claimKey(described, kind, value));
  if (seen === undefined) {
    const text = `It has not arrived, has not succeeded yet, or was handled more than ${formatDuration(retentionMs)} ago.`;
    return { state: 'no record', text };
  }
  const { state, leftMs, doneAtMs, fingerprint: _fingerprint, ...kept } = seen;
  const untilMs = clock.now() + leftMs;
  const facts = { ...kept, countsUntil: isoTime(untilMs) };
  if (state === 'claimed') {
    return leftMs > 0
      ? { state: 'in progress', text: 'The handler is running now.', ...facts }
      : {
          state: 'interrupted',
          text: 'The handler did not finish, so the next delivery runs it again.',
          ...facts,
        };
  }
  // Redis and Postgres store only when a record expires.
  const handledMs = doneAtMs ?? untilMs - retentionMs;
  const handled = `It was first handled at ${timeText(handledMs)}`;
  const done = { doneAt: isoTime(handledMs), ...facts };
  return leftMs > 0
    ? { state: 'done', text: `${handled}. ${DUPLICATES}`, ...done }
    : {
        state: 'expired',
        text: `${handled}, but the record has expired, so a copy would run again.`,
        ...done,
      };
}

async function readVersion(
  { storesOf, clock }: Deployment,
  described: DescribedFunction,
  key: string,
): Promise<Status> {
  const { latest } = storesOf(described);
  if (latest === undefined) throw new Error(`The stores of ${described.consumer} have no newest-wins store.`);
  const found = await latest.read(latestRecordId(described.consumer, key));
  if (found === undefined)
    return { state: 'no record', text: 'No version of this key has started within the retention period.' };
  const { state, version, messageId, owner, leaseMs, retentionMs } = found.record;
  const writtenMs = clock.now() - found.ageMs;
  const isLeased = state === 'running' && found.ageMs < leaseMs;
  const countsUntil = isoTime(writtenMs + (isLeased ? leaseMs : retentionMs));
  const facts = {
    version,
    messageId,
    owner,
    countsUntil,
    ...(state === 'done' && { doneAt: isoTime(writtenMs) }),
  };
  if (found.ageMs >= retentionMs)
    return { state: 'expired', text: 'The retention period has ended, so any version would run.', ...facts };
  if (state === 'done')
    return { state, text: `Version ${version} is done, so only a newer version runs.`, ...facts };
  if (isLeased)
    return {
      state: 'in progress',
      text: `Version ${version} is running, and newer versions wait.`,
      ...facts,
    };
  const text = `Version ${version} did not finish. It can run again, but no older version can.`;
  return { state: 'interrupted', text, ...facts };
}

async function readNumber(
  { storesOf }: Deployment,
  described: DescribedFunction,
  key: string,
  number: number,
): Promise<Status> {
  const { streams } = storesOf(described);
  const streamScope = described.streams?.scope ?? 'source';
  const ref = streamRef({ streamScope }, described.consumer, described.source, key);
  // In this order, a message that is released between the two reads is reported as done.
  const [held] = await streams.held(ref, number, 1);
  const { state, nowMs } = await streams.read(ref);
  if (state === undefined) return { state: 'no record', text: 'No message of this stream has arrived.' };
  const { last, lease, blocked, waitingSince, attempts } = state;
  const next = last + 1;
  const subject = `Message ${number} of stream ${key}`;
  if (isPerhapsJoined(state, number))
    return {
      state: 'unknown',
      text: `${subject} was handled or skipped; the stream no longer records which.`,
    };
  if (isSkipped(state, number) || number < Number(described.environment['ORDER_START']))
    return { state: 'not delivered', text: `${subject} was skipped.` };
  if (number <= last) return { state: 'done', text: `${subject} is done. ${DUPLICATES}` };
  if (blocked !== null && number === next) {
    const text = `${subject} failed with ${blocked.code}: ${blocked.text}`;
    return { state: 'blocked', text, since: isoTime(blocked.atMs) };
  }
  if (lease !== null && number <= lease.to) {
    const facts = { owner: lease.owner, countsUntil: isoTime(lease.untilMs) };
    return hasLiveLease(state, nowMs)
      ? { state: 'in progress', text: `${subject} is being handled now.`, ...facts }
      : { state: 'interrupted', text: `${subject} did not finish, so the next sweep retries it.`, ...facts };
  }
  if (held?.number !== number)
    return {
      state: 'no record',
      text: `${subject} has not arrived, and the stream is waiting for ${number === next ? 'it' : `message ${next}`}.`,
      missing: next,
    };
  if (blocked !== null)
    return {
      state: 'waiting',
      text: `${subject} is held because message ${next} failed with ${blocked.code}.`,
    };
  const [first = held] = number === next ? [] : await streams.held(ref, next, 1);
  const error = pendingError(state);
  if (first.number === next && error !== undefined)
    return {
      state: 'waiting',
      text: `${subject} is held; message ${next} failed and will be retried. ${lastErrorText(error.code, error.text)}`,
    };
  if (first.number === next || lease !== null) {
    if (number === next && attempts === 0 && lease === null)
      return {
        state: 'waiting',
        text: `${subject} is next. It runs at the consumer's next sweep, normally within a minute.`,
      };
    const why =
      attempts > 0 ? `message ${next} failed and will be retried` : 'it runs after the earlier messages';
    return { state: 'waiting', text: `${subject} is held; ${why}.` };
  }
  const gap = { from: next, to: first.number - 1 };
  return {
    state: 'waiting',
    text: `${subject} is held because ${messagesText(gap)} ${gap.to === next ? 'is' : 'are'} missing.`,
    missing: next,
    ...(waitingSince !== null && { since: isoTime(waitingSince) }),
  };
}

export function delayedStatus(dueMs: number, nowMs: number): Status {
  const status = { state: 'waiting', dueAt: isoTime(dueMs) } as const;
  return dueMs < nowMs
    ? { ...status, text: `It is overdue. It was due at ${timeText(dueMs)}.`, isOverdue: true }
    : { ...status, text: `It is delayed until ${timeText(dueMs)}.` };
}

const SCHEDULES: Readonly<Record<EntryState, Status>> = {
  unscheduled: { state: 'waiting', text: 'It is recorded, but has no task yet.' },
  scheduled: { state: 'waiting', text: 'It is waiting for its due time.' },
  firing: { state: 'in progress', text: 'Its delay has ended, and it is being published.' },
  delivered: { state: 'done', text: 'Its delay has ended, and it was published.' },
  deadLettered: { state: 'not delivered', text: 'It was dead-lettered.' },
  refused: { state: 'not delivered', text: 'Its task was rejected by Cloud Tasks.' },
  cancelled: { state: 'not delivered', text: 'It was cancelled.' },
};

export function scheduleStatus(entry: Entry, nowMs: number): Status {
  const { state, dueTimeMs, burstDeadlineMs, delayed, atMs } = entry;
  const isDelayed = SCHEDULES[state].state === 'waiting' && dueTimeMs !== undefined;
  // A schedule that was just moved to the present has no task yet, and is not overdue.
  const isReady = state === 'unscheduled' && (dueTimeMs ?? 0) < nowMs;
  return {
    ...(isDelayed && !isReady ? delayedStatus(dueTimeMs, nowMs) : SCHEDULES[state]),
    ...(state === 'delivered' ? { doneAt: isoTime(atMs) } : { since: isoTime(atMs) }),
    ...(delayed && { publishedAt: publishTimeOf(delayed.message) }),
    ...(dueTimeMs !== undefined && { dueAt: isoTime(dueTimeMs) }),
    ...(burstDeadlineMs !== undefined && { dueBy: isoTime(burstDeadlineMs) }),
  };
}

async function readSchedule(
  { storesOf, clock }: Deployment,
  described: DescribedFunction,
  key: string,
): Promise<Status> {
  const { consumer, source } = described;
  const { entry } = await storesOf(described).ledger.read(entryId({ consumer, source, key }));
  return entry === undefined
    ? { state: 'no record', text: 'It has not arrived, or its schedule ended more than 32 days ago.' }
    : scheduleStatus(entry, clock.now());
}
