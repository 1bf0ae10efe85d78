/**
 * Checks the result of a chaos run, using only the databases' contents and the messages that the subscriber received.
 */
import { MAX_CRASHES } from '#shared/jobs/job.ts';
import { hasMessage, hasSaga, isChargeRejected } from './workload.ts';

/**
 * One run of a job, from when a worker claimed the job until the job was rescued from that worker. Times are in
 * milliseconds since the epoch.
 */
export type HeldRun = Readonly<{ pid: number | undefined; fromMs: number; untilMs: number }>;
/**
 * A fault that hit one worker process: SIGKILL, SIGSTOP, or connections that silently drop data. Outages and failovers
 * are excluded, because they must never count as job crashes.
 */
export type ProcessFault = HeldRun & Readonly<{ kind: string }>;

export type Death = Readonly<{
  id: string;
  reason: string;
  /** The runs whose lease expired, oldest first. */
  lapses: readonly (HeldRun & Readonly<{ fault: ProcessFault | undefined }>)[];
}>;

export type DatabaseEvidence = Readonly<{
  /** The job number in each row that a job handler wrote. */
  effects: readonly number[];
  unfinished: number;
  dead: readonly Death[];
  connections: number;
}>;

export type Evidence = Readonly<{
  /** The number of submitted jobs. Both databases confirmed the jobs from 1 to this number. */
  submitted: number;
  postgres: DatabaseEvidence;
  mongodb: DatabaseEvidence;
  /** Server connections of the idle workers before the run. */
  baseline: Readonly<{ postgres: number; mongodb: number }>;
  /** The last request on each connection that the proxy has silenced and that is still open. */
  silentConnections: readonly string[];
  /** The messages that the subscriber received, in order of arrival and including duplicates. */
  messages: readonly Readonly<{ n: number; key: string; sequence: number }>[];
  /** The state of each saga. `actions` lists the saga's effects, sorted and separated by spaces. */
  sagas: readonly Readonly<{ n: number; state: string; actions: string }>[];
  /** Worker processes that ended without being killed. */
  exits: readonly string[];
}>;

/** Pairs each job run with a fault that hit the worker process during that run. Each fault is used at most once. */
export function attributeFaults(runs: readonly HeldRun[], faults: readonly ProcessFault[]): Death['lapses'] {
  const unused = new Set(faults.toSorted((one, other) => one.untilMs - other.untilMs));
  return runs.map((run) => {
    const fault = [...unused].find(
      ({ pid, fromMs, untilMs }) => pid === run.pid && fromMs <= run.untilMs && untilMs >= run.fromMs,
    );
    if (fault !== undefined) unused.delete(fault);
    return { ...run, fault };
  });
}

/**
 * Returns whether a job is dead because three separate faults hit its runs, which the store must treat as fatal. Any
 * other dead job is a violation.
 */
export const isExpectedDeath = ({ lapses }: Death): boolean =>
  lapses.length === MAX_CRASHES && lapses.every(({ fault }) => fault !== undefined);

export function describeDeath({ reason, lapses }: Death): string {
  const time = (ms: number): string => new Date(ms).toISOString().slice(11, -1);
  const runs = lapses.map(
    ({ pid, fromMs, untilMs, fault }) =>
      `process ${pid} held it from ${time(fromMs)} to ${time(untilMs)} (${fault ? `${fault.kind} at ${time(fault.fromMs)}` : 'no fault'})`,
  );
  return [reason, ...runs].join('; ');
}

/** Returns the violations of each check. Work is complete when every list except `connections` is empty. */
export function judge(evidence: Evidence) {
  const { submitted, baseline, silentConnections, messages, sagas, exits } = evidence;
  const jobs = Array.from({ length: submitted }, (_, index) => index + 1);
  const inBoth = (check: (found: DatabaseEvidence, baseline: number) => readonly string[]) =>
    (['postgres', 'mongodb'] as const).flatMap((name) =>
      check(evidence[name], baseline[name]).map((text) => `${name}: ${text}`),
    );
  const missing = (what: string, expected: readonly number[], found: readonly number[]) =>
    expected.filter((n) => !found.includes(n)).map((n) => `no ${what} for job ${n}`);
  const repeated = (what: string, found: readonly number[]) =>
    [...Map.groupBy(found, (n) => n)].flatMap(([n, { length }]) =>
      length > 1 ? `${length} ${what} for job ${n}` : [],
    );
  // The outbox publishes at least once: a copy has the same key and sequence number.
  const distinct = [...new Map(messages.map((one) => [`${one.n} ${one.key} ${one.sequence}`, one])).values()];
  const published = distinct.map(({ n }) => n);
  const isEnded = ({ state }: { state: string }): boolean => state === 'completed' || state === 'compensated';

  return {
    'nothing lost': [
      ...inBoth(({ effects }) => missing('effect', jobs, effects)),
      ...missing('message', jobs.filter(hasMessage), published),
      ...missing(
        'saga',
        jobs.filter(hasSaga),
        sagas.map(({ n }) => n),
      ),
    ],
    'no effect twice': [
      ...inBoth(({ effects }) => repeated('effects', effects)),
      ...repeated('messages', published),
    ],
    'outbox order per key': [...Map.groupBy(distinct, ({ key }) => key)].flatMap(([key, stream]) => {
      const index = stream.findIndex(({ sequence }, position) => sequence !== position + 1);
      return index < 0 ? [] : `${key}: number ${stream[index]?.sequence} arrived in place ${index + 1}`;
    }),
    'every saga ended': sagas.filter((saga) => !isEnded(saga)).map(({ n, state }) => `saga ${n} is ${state}`),
    'saga effects all or nothing': sagas
      .filter(isEnded)
      .filter(({ n, state, actions }) =>
        state === 'completed'
          ? actions !== 'charge reserve ship' || isChargeRejected(n)
          : actions !== '' && actions !== 'release reserve',
      )
      .map(({ n, state, actions }) => `saga ${n} is ${state} with the effects "${actions}"`),
    'no job dead': inBoth(({ dead }) => dead.map(describeDeath)),
    'every job finished': inBoth(({ unfinished }) => (unfinished > 0 ? [`${unfinished} unfinished`] : [])),
    'no process crashed': exits,
    connections: [
      ...inBoth(({ connections }, before) =>
        connections > before ? [`${connections}, baseline ${before}`] : [],
      ),
      ...silentConnections.map((request) => `a silent connection is open after "${request}"`),
    ],
  };
}
