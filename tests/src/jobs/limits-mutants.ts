/**
 * Deliberately broken versions (mutants) of the job concurrency and rate limits. Each omits one rule, to check that the
 * random schedules detect the bug.
 */
import { chooseWithinLimits, type Usage } from '#shared/jobs/limits.ts';
import type { StoreRules } from '#shared/jobs/memory/index.ts';
import type { Invariant, Way } from './limits-play.ts';

type Mutant = Readonly<{ name: string; breaks: Invariant; way: Way }>;

const judging = (change: (usage: Usage) => Partial<Usage>): Way => ({
  chooseWithin: (records, query, usage) => chooseWithinLimits(records, query, { ...usage, ...change(usage) }),
});
type ChooseWithin = StoreRules['chooseWithin'];
/** Returns a job selection function that applies `change` to each role's limits before it chooses the jobs to claim. */
const asking =
  (change: (limits: object) => object): ChooseWithin =>
  (records, query, usage) => {
    const roles = query.roles.map((role) => ({ ...role, limits: change(role.limits ?? {}) }));
    return chooseWithinLimits(records, { ...query, roles }, usage);
  };

export const mutants: readonly Mutant[] = [
  {
    name: 'running jobs are not counted',
    breaks: 'no more of a role run',
    way: judging(() => ({ running: () => 0 })),
  },
  {
    name: 'running jobs are not counted per key',
    breaks: 'no more of a key run',
    way: judging(({ running }) => ({
      running: (role, key) => (key === undefined ? running(role) : 0),
    })),
  },
  {
    name: 'job starts are not counted',
    breaks: 'no more of a role start',
    way: judging(() => ({ started: () => 0 })),
  },
  {
    name: 'job starts are not counted per key',
    breaks: 'no more of a key start',
    way: judging(({ started }) => ({
      started: (periodMs, role, key) => (key === undefined ? started(periodMs, role) : 0),
    })),
  },
  {
    name: 'job starts are counted for only half of the period',
    breaks: 'no more of a role start',
    way: judging(({ started }) => ({
      started: (periodMs, role, key) => started(periodMs / 2, role, key),
    })),
  },
  {
    name: 'jobs in the same claim do not count towards the per-key limit',
    breaks: 'no more of a key run',
    way: {
      chooseWithin: (records, query, usage) =>
        [...records].flatMap((record) => chooseWithinLimits([record], query, usage)).slice(0, 2),
    },
  },
  {
    name: 'the runningPerKey limit is ignored',
    breaks: 'no more of a key run',
    way: { chooseWithin: asking((limits) => ({ ...limits, runningPerKey: undefined })) },
  },
  {
    name: 'job starts are counted forever',
    breaks: 'no job is held back for ever',
    way: judging(({ started }) => ({ started: (_periodMs, role, key) => started(Infinity, role, key) })),
  },
];
