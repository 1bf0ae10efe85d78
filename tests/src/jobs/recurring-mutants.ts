/**
 * Deliberately broken versions (mutants) of recurring jobs. Each omits one rule, to check that the random schedules
 * detect the bug.
 */
import { selectDueTimes, keyOf } from '#shared/jobs/recurrence.ts';
import type { Invariant, Way } from './recurring-play.ts';

type Mutant = Readonly<{ name: string; breaks: Invariant; way: Way }>;

let calls = 0;

export const mutants: readonly Mutant[] = [
  {
    name: 'jobs for the same due time get different keys',
    breaks: 'a due time is one job',
    way: { rules: { keyOf: (id, ms) => `${keyOf(id, ms)} ${(calls += 1)}` } },
  },
  {
    name: 'the job key omits the due time',
    breaks: 'no due time is lost',
    way: { rules: { keyOf: (id) => keyOf(id, 0) } },
  },
  {
    name: 'the store does not check whether another process has handled a due time',
    breaks: 'due times are made in order',
    way: { mayDecide: () => true },
  },
  {
    name: 'a due time is committed before its jobs',
    breaks: 'no due time is lost',
    way: {
      store: (store) => ({
        ...store,
        async recur(what) {
          const isMade = await store.recur({ ...what, jobs: [] });
          if (isMade) await store.submit(what.jobs);
          return isMade;
        },
      }),
    },
  },
  {
    name: 'due times are compared with the process clock',
    breaks: 'none is made before its time',
    way: {
      store: (store, { clock }) => ({
        ...store,
        recurrences: async (ids) => ({ ...(await store.recurrences(ids)), nowMs: clock.now() }),
      }),
    },
  },
  {
    name: 'a process start resets each recurrence to the current time',
    breaks: 'no due time is lost',
    way: {
      store(store, { table }) {
        let isFirst = true;
        return {
          ...store,
          async recurrences(ids) {
            const { nowMs } = await store.recurrences(ids);
            if (isFirst) for (const key of table.recurrences.keys()) table.recurrences.set(key, nowMs);
            isFirst = false;
            return store.recurrences(ids);
          },
        };
      },
    },
  },
  {
    name: 'missed due times are skipped regardless of the policy',
    breaks: 'no due time is lost',
    way: {
      rules: { dueOf: (one, madeMs, nowMs) => selectDueTimes({ ...one, missed: 'skip' }, madeMs, nowMs) },
    },
  },
  {
    name: 'a poll marks the next three minutes as handled',
    breaks: 'no due time is lost',
    way: {
      rules: {
        dueOf(one, madeMs, nowMs) {
          const due = selectDueTimes(one, madeMs, nowMs);
          return due && { ...due, toMs: nowMs + 180_000 };
        },
      },
    },
  },
];
