/** Counts the results of each test process, and each file's tests and duration. */
import { isAbsolute, join } from 'node:path';
import type { Ran, TestEvent } from './run.ts';

export type Counts = Readonly<{ passed: number; failed: number; skipped: number }>;
export type FileRow = Readonly<{ file: string; seconds: number; cpuSeconds: number; tests: number }>;

/**
 * Counts the results of one test process. A failure outside a test, such as a load error or a failed hook, counts as
 * one failure.
 */
export function countsOf({ events }: Ran): Counts {
  const all = events.filter(
    ({ type, data }) => type === 'test:fail' && data.details?.error?.failureType !== 'subtestsFailed',
  );
  // A failing `todo` test marks a known bug. It counts as skipped, because node:test does not fail the run for it.
  const known = all.filter(({ data }) => isSkipped(data.todo));
  const failed = all.filter(({ data }) => !isSkipped(data.todo));
  const passed = events.filter((event) => event.type === 'test:pass' && isTest(event));
  const skipped = passed.filter(({ data }) => isSkipped(data.skip) || isSkipped(data.todo));
  const whole = events.findLast(({ type, data }) => type === 'test:summary' && data.file === undefined);
  const isWhole = whole?.data.success === true;
  return {
    passed: passed.length - skipped.length,
    failed: isWhole ? failed.length : Math.max(1, failed.length),
    skipped: skipped.length + known.length,
  };
}

/** Lists the tests that count as skipped, with their reasons. */
export const skipsOf = ({ events }: Ran): readonly Readonly<{ name: string; reason: string }>[] =>
  events.flatMap(({ type, data: { name = '', skip, todo } }) => {
    const reason = [skip, todo].find(isSkipped);
    if (reason === undefined || (type !== 'test:pass' && type !== 'test:fail')) return [];
    return { name, reason: typeof reason === 'string' ? reason : 'no reason' };
  });

/**
 * Whether the event belongs to a real test. node:test also reports suites and files without tests, which are excluded.
 * A skipped suite counts as one test.
 */
const isTest = ({ data: { name, details, skip } }: TestEvent): boolean =>
  (details?.type !== 'suite' || isSkipped(skip)) && !(name !== undefined && isAbsolute(name));

/** The skip reason may be an empty string. */
const isSkipped = (skip: string | boolean | undefined): boolean => skip !== undefined && skip !== false;

/**
 * Returns a report row for each file that a test process ran. If several files shared the process, its CPU time is
 * divided in proportion to their durations.
 */
export function rowsOf({ unit, events, seconds, cpuSeconds }: Ran, root: string): readonly FileRow[] {
  const ended = events.filter(({ type }) => type === 'test:pass' || type === 'test:fail');
  const [only = ''] = unit.files;
  if (!unit.isShared) {
    return [{ file: only, seconds, cpuSeconds, tests: ended.filter(isTest).length }];
  }
  return unit.files.map((file) => {
    const end = ended.findIndex(({ data }) => data.nesting === 0 && data.name === join(root, file));
    const suite = ended[end]?.data;
    // node:test reports a suite's tests directly before the suite itself.
    const start = ended.findLastIndex(({ data }, index) => index < end && data.nesting === 0) + 1;
    const tests = ended.slice(start, end + 1).filter(isTest);
    const own = (suite?.details?.duration_ms ?? 0) / 1_000;
    return { file, seconds: own, cpuSeconds: (cpuSeconds * own) / seconds, tests: tests.length };
  });
}
