/**
 * Streams and schedules as the library stores them, read from the documents themselves: a look through the library's own
 * stores would be calls that a plan of faults counts. A field that is not as expected is left out, never guessed.
 */
import type { CollectionLook, DocumentLook, FirestoreLook, Looks } from 'pubsub-guarantees-emulator';

export type StreamShown = Readonly<{
  consumer: string;
  source: string;
  key: string;
  /** The last number that is done. */
  last: number;
  held: readonly number[];
  /** How many are held; more than `held` names, where there are many. */
  heldCount: number;
  blocked?: string;
  isRunning: boolean;
  /** Failures of the next number, whether or not they count as attempts. */
  attempts: number;
  updatedMs: number;
}>;

export type ScheduleShown = Readonly<{
  consumer: string;
  key: string;
  state: string;
  dueMs?: number;
}>;

const MOST = 200;
const MOST_HELD = 100;

const PENDING: ReadonlySet<string> = new Set(['unscheduled', 'scheduled', 'firing', 'refused']);

/** Those that wait or are blocked come first, then the latest. */
export function streamsIn({ firestore }: Looks): readonly StreamShown[] {
  if (firestore === undefined) return [];
  return collectionsNamed(firestore, '-order-streams')
    .flatMap(({ database, path }) =>
      firestore
        .documents(database, path, MOST)
        .flatMap((document) => streamOf(document, heldIn(firestore, database, path, document.id))),
    )
    .toSorted((a, b) => Number(b.heldCount > 0) - Number(a.heldCount > 0) || b.updatedMs - a.updatedMs);
}

/** By due time; what has ended has none to wait for, and comes last. */
export function schedulesIn({ firestore }: Looks): readonly ScheduleShown[] {
  if (firestore === undefined) return [];
  return collectionsNamed(firestore, '-schedules')
    .flatMap(({ database, path }) => firestore.documents(database, path, MOST).flatMap(scheduleOf))
    .toSorted((a, b) => (a.dueMs ?? Infinity) - (b.dueMs ?? Infinity));
}

/** Tells whether the schedule of a task has another generation by now, so that the task will deliver nothing. */
export function supersededIn({
  firestore,
}: Looks): (entry: Readonly<{ id: string; generation: string }>) => boolean {
  if (firestore === undefined) return () => false;
  const ledgers = collectionsNamed(firestore, '-schedules');
  return ({ id, generation }) => {
    const stored = ledgers.flatMap(({ database, path }) => firestore.document(database, path, id) ?? []);
    return stored.length > 0 && stored.every(({ fields }) => fields['generation'] !== generation);
  };
}

export const isPending = ({ state }: ScheduleShown): boolean => PENDING.has(state);

const collectionsNamed = (firestore: FirestoreLook, end: string): readonly CollectionLook[] =>
  firestore.collections().filter(({ path }) => path.endsWith(end));

function heldIn(firestore: FirestoreLook, database: string, streams: string, id: string): readonly number[] {
  const held = streams.slice(streams.lastIndexOf('/') + 1).replace(/-streams$/, '-held');
  return firestore
    .documents(database, `${streams}/${id}/${held}`, MOST_HELD)
    .flatMap(({ fields }) => numberIn(fields['number']))
    .toSorted((a, b) => a - b);
}

function streamOf({ fields, updatedMs }: DocumentLook, held: readonly number[]): readonly StreamShown[] {
  const { consumer, source, key, last, blocked, owner, attempts, uncounted, held: count } = fields;
  if (typeof key !== 'string' || typeof last !== 'number') return [];
  const failures =
    isObject(uncounted) && uncounted['number'] === last + 1 ? Number(uncounted['failures']) : 0;
  return [
    {
      consumer: textIn(consumer),
      source: textIn(source),
      key,
      last,
      held,
      heldCount: typeof count === 'number' ? count : held.length,
      ...(isObject(blocked) && { blocked: `${textIn(blocked['code'])}: ${textIn(blocked['text'])}` }),
      isRunning: typeof owner === 'string',
      attempts: (typeof attempts === 'number' ? attempts : 0) + failures,
      updatedMs,
    },
  ];
}

function scheduleOf({ fields }: DocumentLook): readonly ScheduleShown[] {
  const { consumer, key, state, dueAt } = fields;
  if (typeof key !== 'string' || typeof state !== 'string') return [];
  return [
    { consumer: textIn(consumer), key, state, ...(dueAt instanceof Date && { dueMs: dueAt.getTime() }) },
  ];
}

const textIn = (value: unknown): string => (typeof value === 'string' ? value : '');
const numberIn = (value: unknown): readonly number[] => (typeof value === 'number' ? [value] : []);
const isObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null;
