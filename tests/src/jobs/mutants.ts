/**
 * Deliberately broken versions (mutants) of the job lease protocol. Each omits one rule, to check that the random
 * schedules detect the bug.
 */
import { type JobRecord, chooseJobs, claim, promote, renew, rescue, settle } from '#shared/jobs/decide.ts';
import type { Invariant } from './invariants.ts';
import type { Way } from './play.ts';

export type Mutant = Readonly<{ name: string; breaks: Invariant; way: Way }>;

const anyHolder = ({ id, token }: JobRecord) => ({ id: String(id), token: String(token) });

export const mutants: readonly Mutant[] = [
  {
    name: 'rule 1: lease expiry uses the process clock',
    breaks: 'no two runs are live',
    way: { storeClock: (_right, wrong) => wrong },
  },
  {
    name: 'rule 1: a retry becomes due one minute early',
    breaks: 'a retry waits for its time',
    way: { store: { promote: (record, nowMs) => promote(record, nowMs + 60_000) } },
  },
  {
    name: 'rule 2: every run of a job gets the same token',
    breaks: 'tokens grow',
    way: { store: { claim: (record, request, nowMs) => ({ ...claim(record, request, nowMs), token: 7 }) } },
  },
  {
    name: 'rule 3: a lease is measured from the response instead of the request',
    breaks: 'no two runs are live',
    way: { worker: { leaseFrom: (_sent, arrived) => arrived } },
  },
  {
    name: 'rule 3: a handler starts however little of its lease remains',
    breaks: 'a run starts under its lease',
    way: { worker: { mayStart: () => true } },
  },
  {
    name: 'rule 4: any run can settle or renew a running job',
    breaks: 'no two runs are live',
    way: {
      store: {
        settle: (record, held, ending, nowMs) =>
          record.state === 'running'
            ? settle(record, { ...held, ...anyHolder(record) }, ending, nowMs)
            : undefined,
        renew: (record, held, leaseMs, nowMs) =>
          record.state === 'running'
            ? renew(record, { ...held, ...anyHolder(record) }, leaseMs, nowMs)
            : undefined,
      },
    },
  },
  {
    name: 'rule 5: the claim does not count the attempt',
    breaks: 'runs are bounded',
    way: {
      store: { claim: (record, request, nowMs) => ({ ...claim(record, request, nowMs), attempts: 1 }) },
    },
  },
  {
    name: 'rule 5: a rescue requeues a job that has no attempts left',
    breaks: 'runs are bounded',
    way: {
      store: {
        rescue(record, nowMs) {
          const change = rescue({ ...record, maxAttempts: Infinity, crashes: 0 }, nowMs);
          if (change?.kind !== 'kept') return change;
          const { maxAttempts, crashes } = record;
          return { ...change, record: { ...change.record, maxAttempts, crashes: crashes + 1 } };
        },
      },
    },
  },
  {
    name: 'rule 5: a crash is not counted',
    breaks: 'a poison hits an innocent once',
    way: {
      store: {
        rescue(record, nowMs) {
          const change = rescue(record, nowMs);
          return change && { ...change, record: { ...change.record, crashes: record.crashes } };
        },
      },
    },
  },
  {
    name: 'rule 5: leases get no grace period after the store starts',
    breaks: 'a crash has a cause',
    way: { judgesAtOnce: true },
  },
  {
    name: 'rule 6: crash suspects run concurrently',
    breaks: 'a poison hits an innocent once',
    way: {
      store: {
        choose: (records, query) =>
          chooseJobs(
            [...records].map((record) => ({ ...record, crashes: 0 })),
            query,
          ).map((record) => [...records].find(({ id }) => id === record.id) ?? record),
      },
    },
  },
  {
    name: 'rule 6: a process claims a second crash suspect while it runs the first',
    breaks: 'a poison hits an innocent once',
    way: { worker: { asksForSuspect: () => true } },
  },
  {
    name: 'rule 7: a worker does not recover a claim with an unknown outcome',
    breaks: 'a crash has a cause',
    way: { worker: { adopts: false } },
  },
  { name: 'rule 8: no lease is renewed', breaks: 'no two runs are live', way: { renews: false } },
  {
    name: 'rule 9: a rescue drops a cancellation request',
    breaks: 'a cancelled job does not start',
    way: { store: { rescue: (record, nowMs) => rescue({ ...record, cancelAsked: false }, nowMs) } },
  },
  {
    name: 'rule 10: the store loses its latest claims',
    breaks: 'no two runs are live',
    way: { forgets: true },
  },
  {
    name: 'rule 4: any run can settle a job in any state',
    breaks: 'no two runs are live',
    way: {
      store: {
        settle: (record, held, ending, nowMs) =>
          settle({ ...record, state: 'running', token: Number(held.token) }, held, ending, nowMs),
      },
    },
  },
];
