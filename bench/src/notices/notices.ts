/** Prints what notices prevent in a fault, and what they cost in an import. Each figure has its value without notices. */
import { limits } from '../limits.ts';
import { QUIET_STORE_CALLS_PER_SECOND } from '../due-burst/reminders.ts';
import { LATENCY_MS } from '../overload/limited-store.ts';
import { formatRow, type Print } from '../overload/table.ts';
import { CHANGED, type Fault, FAULT_MS, type FaultResult, runFault } from './faults.ts';
import { runImport } from './import.ts';
import { ROUTES } from './route.ts';

const FAULTS = Object.keys(FAULT_MS) as readonly Fault[];
export const NOTICE_PARTS: readonly string[] = [...FAULTS, 'import'];

/** The republisher's two calls, for the lease and the publish. On the other routes, Pub/Sub then delivers the message. */
export const HEALTHY_LATE_MS = 2 * LATENCY_MS;
const MAX_OUTDATED_PERCENT: Readonly<Record<Fault, number>> = {
  healthy: 0,
  down: 0,
  behind: 0,
  firestore: 3,
};
/** The thresholds of the backlog alerts in terraform/modules/monitoring. */
const ALERT_SECONDS = { consumer: 600, changes: 7_200 };
const IMPORTED_SCHEDULES = 1_000_000;

type Limits = ReturnType<typeof limits>;

export async function noticesBench(
  print: Print,
  size: number,
  parts: readonly string[],
  seeds: readonly number[],
): Promise<object> {
  const verdicts: string[] = [];
  const judge = limits((line) => verdicts.push(line));
  const faults = [];
  for (const fault of FAULTS.filter((each) => parts.includes(each)))
    faults.push(...(await measureFault(print, judge, fault, seeds)));
  const imports = parts.includes('import') ? await measureImport(print, judge, size) : [];
  for (const line of ['', ...verdicts]) print(line);
  return { faults, imports, missed: judge.missed() };
}

async function measureFault(print: Print, { atMost }: Limits, fault: Fault, seeds: readonly number[]) {
  const changed = CHANGED * seeds.length;
  print(
    `\nFault "${fault}", with ${changed} canceled or moved reminders. Each cell: with and without notices.`,
  );
  print(formatRow('route', 'outdated', 'missing', 'repeats', 'latest wanted, ms'));
  const rows = [];
  for (const route of ROUTES) {
    const total = async (hasNotices: boolean): Promise<FaultResult> => {
      const results: FaultResult[] = [];
      for (const seed of seeds) results.push(await runFault(route, fault, seed, hasNotices));
      const sum = (name: keyof FaultResult): number => results.reduce((count, each) => count + each[name], 0);
      const lateMs = Math.max(...results.map((each) => each.lateMs));
      return { outdated: sum('outdated'), missing: sum('missing'), repeats: sum('repeats'), lateMs };
    };
    const [result, without] = [await total(true), await total(false)];
    const names = ['outdated', 'missing', 'repeats', 'lateMs'] as const;
    print(formatRow(route, ...names.map((name) => [result[name], without[name]])));
    rows.push({ fault, route, ...result, without });
    atMost(`${fault}, ${route}: % outdated`, (100 * result.outdated) / changed, MAX_OUTDATED_PERCENT[fault]);
    atMost(`${fault}, ${route}: missing or repeated`, result.missing + result.repeats, 0);
    if (fault === 'healthy')
      atMost(
        `healthy, ${route}: ms late`,
        result.lateMs,
        route === 'delay' ? HEALTHY_LATE_MS : without.lateMs,
      );
  }
  return rows;
}

async function measureImport(print: Print, { atMost }: Limits, size: number) {
  const schedules = IMPORTED_SCHEDULES * size;
  print(`\nAn import of ${schedules} schedules. Each cell: with and without notices.`);
  const titles = ['import s', 'notices s', 'oldest schedule s', 'oldest notice s', 'dead letter s'];
  print(formatRow('store calls/s', ...titles, 'refused sweeps'));
  const rows = [];
  for (const callsPerSecond of [Infinity, QUIET_STORE_CALLS_PER_SECOND]) {
    const store = callsPerSecond === Infinity ? 'unlimited' : String(callsPerSecond);
    const result = await runImport(schedules, callsPerSecond);
    const without = await runImport(schedules, callsPerSecond, false);
    const names = Object.keys(result) as (keyof typeof result)[];
    print(formatRow(store, ...names.map((name) => [result[name], without[name]])));
    rows.push({ store, ...result, without });
    atMost(`import, ${store}: refused sweeps`, result.refusedSweeps, 0);
    atMost(`import, ${store}: seconds to store a dead letter`, result.oldestDeadLetterSeconds, 60);
    atMost(`import, ${store}: oldest notice`, result.oldestNoticeSeconds, ALERT_SECONDS.changes);
    // If Firestore is the limit, the consumer's own backlog opens an alert, with or without notices.
    if (callsPerSecond === Infinity)
      atMost(`import, ${store}: oldest schedule`, result.oldestScheduleSeconds, ALERT_SECONDS.consumer);
  }
  return rows;
}
