/**
 * "Was it processed?" Each function that could know answers from its own records. A record that is absent proves little,
 * because records end, and the answer says so. A store that does not answer makes its own function `unknown`, and no other.
 */
import { claimKey } from '../../dedup/identity.ts';
import { toMilliseconds } from '../../core/duration.ts';
import { refusedAs, textOf } from '../../core/errors.ts';
import { streamRef } from '../../order/options.ts';
import { hasLiveLease, isPerhapsJoined, isSkipped } from '../../order/stream-state.ts';
import { latestRecordId } from '../../policies/latest/store.ts';
import { type EntryState, entryId } from '../../schedules/entry.ts';
import type { DescribedFunction } from '../core/description.ts';
import { type Deployment, functionsOf, settingOf, usesLatest } from '../core/deployment.ts';

/** One identifier; `number` belongs to `sequenceKey`. Without `consumer` all functions are asked. */
export type Question = Readonly<{
  dedupId?: string | undefined;
  messageId?: string | undefined;
  sequenceKey?: string | undefined;
  number?: number | undefined;
  /** Also finds the key of a debounced burst. */
  scheduleKey?: string | undefined;
  latestKey?: string | undefined;
  consumer?: string | undefined;
}>;

/** Times are in RFC 3339. */
type Status = Readonly<{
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
  doneAt?: string;
  /** The end of the lease, or of the record. */
  countsUntil?: string;
  dueAt?: string;
  /** The time beyond which further messages cannot postpone a debounced burst. */
  dueBy?: string;
  /** The newest version that has started. */
  version?: string;
  messageId?: string;
  /** The delivery that holds the claim, or that completed it. */
  owner?: string;
  fencingToken?: string;
}>;

export type LookedUp = Readonly<{ answers: readonly (Status & Readonly<{ consumer: string }>)[] }>;

const IDENTIFIERS = ['dedupId', 'messageId', 'sequenceKey', 'scheduleKey', 'latestKey'] as const;

/** One or two reads for each function. Rejects with ConfigError for a question that is not one. */
export async function lookUp(deployment: Deployment, question: Question): Promise<LookedUp> {
  const given = IDENTIFIERS.filter((name) => question[name] !== undefined);
  if (given.length !== 1) {
    throw refusedAs('the identifier', given.join(' and ') || 'missing', `one of ${IDENTIFIERS.join(', ')}`);
  }
  if ((question.number === undefined) !== (question.sequenceKey === undefined)) {
    throw refusedAs(
      'number',
      String(question.number ?? 'missing'),
      'a number with sequenceKey, and only with it',
    );
  }
  const answers = await Promise.all(
    functionsOf(deployment.description, question.consumer).map(async (described) => {
      const status = await ask(deployment, described, question)?.catch(
        (error: unknown): Status => ({ state: 'unknown', text: textOf(error) }),
      );
      return status === undefined ? [] : [{ consumer: described.consumer, ...status }];
    }),
  );
  return { answers: answers.flat() };
}

/** Undefined where the function keeps no record of that kind. */
function ask(
  deployment: Deployment,
  described: DescribedFunction,
  question: Question,
): Promise<Status> | undefined {
  const { dedupId, messageId, sequenceKey, number = 1, scheduleKey, latestKey } = question;
  const { claims, streams, delays } = described;
  if (claims && dedupId !== undefined) return ofClaim(deployment, described, 'dedupId', dedupId);
  if (claims && messageId !== undefined) return ofClaim(deployment, described, 'messageId', messageId);
  if (streams && sequenceKey !== undefined) return ofNumber(deployment, described, sequenceKey, number);
  if (delays && delays.ledger !== 'off' && scheduleKey !== undefined)
    return ofSchedule(deployment, described, scheduleKey);
  if (latestKey !== undefined && usesLatest(described)) return ofVersion(deployment, described, latestKey);
  return undefined;
}

const timeOf = (ms: number): string => new Date(ms).toISOString();

async function ofClaim(
  { storesOf, clock }: Deployment,
  described: DescribedFunction,
  kind: 'dedupId' | 'messageId',
  value: string,
): Promise<Status> {
  const retention = settingOf(described, 'DEDUP_RETENTION');
  const seen = await storesOf(described).claim(claimKey(described, kind, value));
  if (seen === undefined) {
    const hint = kind === 'messageId' ? ' A message that has a dedupId is recorded under that alone.' : '';
    const loss =
      described.claims?.store === 'redis'
        ? ' A flush of Redis also removes records: the doctor says whether there was one.'
        : '';
    return {
      state: 'no record',
      text: `It has not come, has not succeeded yet, is a dead letter, or was done more than ${retention} ago.${hint}${loss}`,
    };
  }
  const { state, leftMs, doneAtMs, fingerprint: _fingerprint, ...kept } = seen;
  const untilMs = clock.now() + leftMs;
  const facts = { ...kept, countsUntil: timeOf(untilMs) };
  if (state === 'claimed') {
    return leftMs > 0
      ? { state: 'in progress', text: 'A delivery is working on it.', ...facts }
      : {
          state: 'interrupted',
          text: 'A delivery began and lost its lease. The next one runs it again.',
          ...facts,
        };
  }
  // Redis and Postgres keep only the end of a record.
  const done = { doneAt: timeOf(doneAtMs ?? untilMs - toMilliseconds(retention)), ...facts };
  return leftMs > 0
    ? {
        state: 'done',
        text: 'It was processed or dead-lettered. A copy is acknowledged without a run.',
        ...done,
      }
    : {
        state: 'expired',
        text: 'It was processed, and its record has ended. A copy would run again.',
        ...done,
      };
}

async function ofVersion(
  { storesOf, clock }: Deployment,
  described: DescribedFunction,
  key: string,
): Promise<Status> {
  const { latest } = storesOf(described);
  if (latest === undefined) throw new Error(`The stores of ${described.consumer} have no newest-wins store.`);
  const found = await latest.read(latestRecordId(described.consumer, key));
  if (found === undefined) {
    return { state: 'no record', text: 'No version of this key has started within the retention period.' };
  }
  const { state, version, messageId, owner, leaseMs, retentionMs } = found.record;
  const writtenMs = clock.now() - found.ageMs;
  const isLeased = state === 'running' && found.ageMs < leaseMs;
  const countsUntil = timeOf(writtenMs + (isLeased ? leaseMs : retentionMs));
  const facts = {
    version,
    messageId,
    owner,
    countsUntil,
    ...(state === 'done' && { doneAt: timeOf(writtenMs) }),
  };
  if (found.ageMs >= retentionMs) {
    return { state: 'expired', text: 'The retention period has ended. Any version would run.', ...facts };
  }
  if (state === 'done') return { state, text: 'This version is done. Only a newer version runs.', ...facts };
  if (isLeased)
    return { state: 'in progress', text: 'This version is running. Newer versions wait.', ...facts };
  const text =
    'This version did not finish, and may be a dead letter. It can run again, but no older version can.';
  return { state: 'interrupted', text, ...facts };
}

async function ofNumber(
  { storesOf }: Deployment,
  described: DescribedFunction,
  key: string,
  number: number,
): Promise<Status> {
  const { streams } = storesOf(described);
  const streamScope = described.streams?.scope ?? 'source';
  const ref = streamRef({ streamScope }, described.consumer, described.source, key);
  // In this order: a message that leaves the held ones between the reads is then seen as done.
  const [held] = await streams.held(ref, number, 1);
  const { state, nowMs } = await streams.read(ref);
  if (state === undefined)
    return { state: 'no record', text: 'It has not come, or is a dead letter. The stream has not begun.' };
  const { last, lease, blocked } = state;
  const where = `The stream is done up to number ${last}.`;
  if (isPerhapsJoined(state, number))
    return { state: 'unknown', text: `It was done or skipped; the stream no longer knows which. ${where}` };
  if (isSkipped(state, number) || number < Number(described.environment['ORDER_START'])) {
    return { state: 'not delivered', text: `It was skipped. ${where}` };
  }
  if (number <= last) return { state: 'done', text: where };
  if (blocked !== null && number === last + 1) {
    return {
      state: 'blocked',
      text: `It failed with ${blocked.code}, and the stream waits for an operator.`,
    };
  }
  if (lease !== null && number <= lease.to) {
    const facts = { text: where, owner: lease.owner, countsUntil: timeOf(lease.untilMs) };
    return { state: hasLiveLease(state, nowMs) ? 'in progress' : 'interrupted', ...facts };
  }
  return held?.number === number
    ? { state: 'waiting', text: `It is held until its turn. ${where}` }
    : { state: 'no record', text: `It has not come, or is a dead letter. ${where}` };
}

const SCHEDULES: Readonly<Record<EntryState, Status>> = {
  unscheduled: { state: 'waiting', text: 'It is recorded, and has no task yet.' },
  scheduled: { state: 'waiting', text: 'It waits for its due time.' },
  firing: { state: 'in progress', text: 'The republisher is publishing it.' },
  delivered: { state: 'done', text: 'The republisher published it.' },
  deadLettered: { state: 'not delivered', text: 'It became a dead letter.' },
  refused: { state: 'not delivered', text: 'The queue refused its task.' },
  cancelled: { state: 'not delivered', text: 'It was cancelled.' },
};

async function ofSchedule(
  { storesOf, clock }: Deployment,
  described: DescribedFunction,
  key: string,
): Promise<Status> {
  const { consumer, source } = described;
  const { entry } = await storesOf(described).ledger.read(entryId({ consumer, source, key }));
  if (entry === undefined)
    return { state: 'no record', text: 'It has not come, is a dead letter, or ended more than 32 days ago.' };
  const isOverdue = entry.state === 'scheduled' && (entry.dueTimeMs ?? Infinity) < clock.now();
  return {
    ...SCHEDULES[entry.state],
    ...(isOverdue && { text: 'It is overdue. The doctor checks its queue and the republisher.' }),
    ...(entry.dueTimeMs !== undefined && { dueAt: timeOf(entry.dueTimeMs) }),
    ...(entry.burstDeadlineMs !== undefined && { dueBy: timeOf(entry.burstDeadlineMs) }),
    ...(entry.state === 'delivered' && { doneAt: timeOf(entry.atMs) }),
  };
}
