/**
 * A plan is a change in bulk: a fixed list of items, each with the version at which the dry run saw it. The list never
 * changes, so the plan's ID names exactly what the operator has read.
 *
 * A plan is one record, and its items are in further records of fifty. Items change only in a commit that is conditional
 * on the plan's version, so that version stands for all of them.
 */
import { forEachAtMost } from '../../async/pool.ts';
import { storeUnavailable } from '../../core/errors.ts';
import type { Role } from '../core/action.ts';
import { notFound } from '../core/desk.ts';
import { keyAt, rangeOf, type Records, type Write } from '../core/records.ts';

/**
 * `excluded`: by the dry run. `started`: recorded before the desk acts. `sent`: the desk waits for the function's verdict.
 * `changed`: the item was no longer as planned, and the desk left it alone. `unknown`: no store can tell the outcome.
 */
export const STATUSES = [
  'pending',
  'started',
  'sent',
  'done',
  'failed',
  'unknown',
  'changed',
  'excluded',
] as const;
export type Status = (typeof STATUSES)[number];

export type Item = Readonly<{
  /** What the operator knows it by: the ID of a dead letter, the key of a stream. */
  id: string;
  version: string;
  /** What the dry run expects of it. */
  class: string;
  /** Items of one ordering key go in the order of the list, one at a time. */
  orderingKey?: string | undefined;
  status: Status;
  note?: string | undefined;
  /** While it is `sent`: since when, and what its kind needs to look for the verdict. */
  sent?: Readonly<{ atMs: number; receipt: unknown }> | undefined;
}>;

export type Plan = Readonly<{
  id: string;
  /** The action that drafted it, with its role and its input. */
  action: string;
  role: Role;
  input: Readonly<Record<string, unknown>>;
  draftedBy: string;
  draftedAtMs: number;
  /** What the dry run says of the plan as a whole. */
  remarks: readonly string[];
  classes: readonly Readonly<{ name: string; isIncluded: boolean; count: number }>[];
  /** The functions whose live messages go first. */
  consumers: readonly string[];
  /** How many items are stored. Of the excluded ones only the first are. */
  size: number;
  state: 'draft' | 'running' | 'paused' | 'done' | 'stopped';
  applied?: Readonly<{ by: string; how: string; reason: string }>;
  counts: Readonly<Record<Status, number>>;
  /** The latest outcomes, oldest first: `x` for a failure, `.` for any other. */
  recent: string;
  /** Why it waits, or why it was stopped. */
  note?: string | undefined;
  /** Keeps the rate: a second driver repeats a round, as after a crash. So a process's own clock may judge it. */
  lease?: Readonly<{ owner: string; untilMs: number }> | undefined;
}>;

/** Fifty items with the longest keys, every character escaped, fit one record. */
export const CHUNK = 50;
const KEPT_MS = 90 * 86_400_000;
/** A dry run that is older says too little about what would happen. */
export const DRAFT_MS = 30 * 60_000;

/** Whether a driver has work. A plan that is paused or stopped still awaits the verdicts on what it has sent. */
export const isActive = ({ state, counts }: Plan): boolean =>
  state === 'running' || counts.sent > 0 || (state === 'stopped' && counts.started > 0);

export const ACTIVE = rangeOf('byGroup', 'active/');

export function countsOf(items: readonly Item[]): Plan['counts'] {
  const counts = { pending: 0, started: 0, sent: 0, done: 0, failed: 0, unknown: 0, changed: 0, excluded: 0 };
  for (const { status } of items) counts[status] += 1;
  return counts;
}

/** In a plan that was not stopped, `unknown` has one cause: the message was sent, and no store records its result. */
export const statusText = (status: Status, state: string): string =>
  status === 'unknown' && state !== 'stopped' ? 'sent (unconfirmed)' : status;

/** `12 done, 1 failed`, of the items that the dry run included. */
export const progressOf = ({ counts, state }: Readonly<{ counts: Plan['counts']; state: string }>): string =>
  STATUSES.filter((status) => status !== 'excluded' && counts[status] > 0)
    .map((status) => `${counts[status]} ${statusText(status, state)}`)
    .join(', ') || 'nothing to do';

export const planWrite = (plan: Plan, over: string): Write => ({
  collection: 'plans',
  id: plan.id,
  over,
  value: plan,
  keys: {
    byTime: keyAt('', plan.draftedAtMs, plan.id),
    byGroup: isActive(plan) ? keyAt('active/', plan.draftedAtMs, plan.id) : undefined,
  },
  expiresAtMs: plan.draftedAtMs + KEPT_MS,
});

const chunksOf = ({ size }: Plan): number[] =>
  Array.from({ length: Math.ceil(size / CHUNK) }, (_, index) => index);

/** The writes that turn the stored items `before` into `items`. Without `before` they create all. */
export const itemWrites = (plan: Plan, items: readonly Item[], before?: readonly Item[]): readonly Write[] =>
  chunksOf(plan).flatMap((chunk) => {
    const value = items.slice(chunk * CHUNK, (chunk + 1) * CHUNK);
    if (value.every((item, index) => item === before?.[chunk * CHUNK + index])) return [];
    const over = before === undefined ? 'absent' : 'present';
    return {
      collection: 'plans',
      id: `${plan.id}-${chunk}`,
      over,
      value,
      expiresAtMs: plan.draftedAtMs + KEPT_MS,
    };
  });

export async function readPlan(records: Records, id: string) {
  // The records of items have a hyphen in their IDs.
  const stored = id.includes('-') ? undefined : await records.get<Plan>('plans', id);
  if (stored === undefined) throw notFound(`plan ${id}`);
  return stored;
}

export async function readChunk(records: Records, { id }: Plan, chunk: number): Promise<readonly Item[]> {
  const stored = await records.get<readonly Item[]>('plans', `${id}-${chunk}`);
  if (stored === undefined) throw notFound(`list of plan ${id} any more`);
  return stored.value;
}

export async function readItems(records: Records, plan: Plan): Promise<Item[]> {
  const chunks: (readonly Item[])[] = [];
  await forEachAtMost(20, chunksOf(plan), async (chunk) => {
    chunks[chunk] = await readChunk(records, plan, chunk);
  });
  return chunks.flat();
}

const ROUNDS = 10;

/**
 * Reads the plan, decides, and commits if the plan is unchanged; otherwise again. A decision that answers the very plan
 * that it was given writes nothing.
 */
export async function changePlan<Decision extends Readonly<{ plan: Plan; writes?: readonly Write[] }>>(
  records: Records,
  id: string,
  decide: (plan: Plan) => Decision,
): Promise<Decision> {
  for (let round = 0; round < ROUNDS; round += 1) {
    const { value, version } = await readPlan(records, id);
    const decision = decide(value);
    const { plan, writes = [] } = decision;
    if (plan === value || (await records.commit([planWrite(plan, version), ...writes]))) return decision;
  }
  throw storeUnavailable(`other processes changed plan ${id} each time`);
}
