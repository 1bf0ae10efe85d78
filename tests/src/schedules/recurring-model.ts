/** The invariants of a recurring key. They compute cron times by arithmetic, and not with the library's parser. */
import { START } from './play.ts';
import {
  type Change,
  END,
  type History,
  MINUTE_MS,
  type Scenario,
  type Write,
} from './recurring-programs.ts';

export type Invariant =
  | 'never early, and only at a cron time'
  | 'a change is final'
  | 'the last schedule keeps running'
  | 'an occurrence starts once'
  | 'a started occurrence is published'
  | 'setting again loses no occurrence'
  | 'every time runs once while nothing fails'
  | 'every change is answered';

/** Every fault has been repaired by then. */
const RECOVERED = 48;

const dueMsOf = (dedupId: string): number => Date.parse(dedupId.split('/')[1] ?? '') - START;

export function violations(
  history: History,
  { ops, faultRate, unitMs = MINUTE_MS }: Scenario,
): readonly Invariant[] {
  const endMs = END * unitMs;
  const timesOf = (change: Change | undefined): readonly number[] =>
    typeof change === 'number'
      ? Array.from({ length: END / change }, (_, index) => index * change * unitMs)
      : [];
  const found = new Set<Invariant>();
  const writes = history.writes.toSorted((left, right) => left.sentMs - right.sentMs);
  const newerThan = (write: Write): readonly Write[] => writes.slice(writes.indexOf(write) + 1);
  const occurrences = history.publishes.flatMap(({ name, dedupId, atMs }) => {
    // Identical messages cannot be told apart, so the newest counts.
    const write = writes.findLast((each) => each.name === name && each.sentMs <= atMs);
    if (write === undefined) throw new Error(`Published a message that nobody sent: ${name}`);
    const dueMs = dueMsOf(dedupId);
    return write.change === 'once' ? [] : [{ write, dedupId, atMs, dueMs }];
  });
  const publishesAt = (timeMs: number) => occurrences.filter(({ dueMs }) => dueMs === timeMs);

  for (const { write, atMs, dueMs } of occurrences) {
    // A recreated task carries the newest data, even for an occurrence of the previous expression.
    const isCronTime = writes.some(({ change, sentMs }) => sentMs < dueMs && timesOf(change).includes(dueMs));
    if (dueMs < endMs && (atMs < dueMs || !isCronTime)) found.add('never early, and only at a cron time');
    if (newerThan(write).some(({ answeredMs = Infinity }) => answeredMs < dueMs))
      found.add('a change is final');
  }
  if (writes.some(({ answeredMs }) => answeredMs === undefined)) found.add('every change is answered');

  const lastWrite = writes.at(-1);
  for (const timeMs of timesOf(lastWrite?.change).filter((each) => each >= RECOVERED * unitMs)) {
    const publishes = publishesAt(timeMs);
    if (publishes.length !== 1 || publishes[0]?.write !== lastWrite)
      found.add('the last schedule keeps running');
  }

  const isNeverEnded = writes.every(({ change }) => typeof change === 'number');
  const isUnchanged = writes.every(({ change }) => change === lastWrite?.change);
  for (const [dedupId, generations] of history.starts) {
    if (generations.size > 1) found.add('an occurrence starts once');
    if (dueMsOf(dedupId) >= endMs || occurrences.some((each) => each.dedupId === dedupId)) continue;
    if (isNeverEnded && generations.size > 0) found.add('a started occurrence is published');
    if (isUnchanged) found.add('setting again loses no occurrence');
  }

  if (faultRate > 0 || ops.some(({ kind }) => kind === 'purge')) return [...found];
  for (const write of writes.filter((each) =>
    newerThan(each).every(({ change }) => change === each.change),
  )) {
    const dueTimes = timesOf(write.change).filter((timeMs) => timeMs > (write.answeredMs ?? Infinity));
    if (dueTimes.some((timeMs) => publishesAt(timeMs).length !== 1))
      found.add('every time runs once while nothing fails');
  }
  return [...found];
}
