/** Collects the results of a run, and formats the times of its files and jobs. */
import type { Ran } from './run.ts';
import { type Counts, countsOf, type FileRow, rowsOf, skipsOf } from './tally.ts';

type Result = Counts & Readonly<{ job: string; seconds: number; cpuSeconds: number }>;

const SLOWEST_FILES = 25;
const JOB_COLUMNS = ['seconds', 'cpuSeconds', 'passed', 'failed', 'skipped'] as const;

export const formatRow = (cells: readonly (string | number)[], name: string): string =>
  `${cells.map((cell) => String(cell).padStart(8)).join('')}  ${name}`;

export const JOB_HEADER: string = formatRow(['seconds', 'CPU s', 'passed', 'failed', 'skipped'], 'job');

const sum = (results: readonly Result[], key: (typeof JOB_COLUMNS)[number]): number =>
  results.reduce((total, result) => total + result[key], 0);

export class Report {
  /** Failures that no test reported. They are included in the counts. */
  readonly errors: string[] = [];
  readonly #results: Result[] = [];
  readonly #files: FileRow[] = [];
  readonly #root: string;
  readonly #maySkip: (reason: string) => boolean;

  constructor(root: string, maySkip: (reason: string) => boolean) {
    this.#root = root;
    this.#maySkip = maySkip;
  }

  add(job: string, ran: Ran): void {
    const { passed, failed, skipped } = countsOf(ran);
    const files = rowsOf(ran, this.#root);
    // A file that failed before it ran any test is already counted as a failure.
    const empty = failed > 0 ? [] : files.filter(({ tests }) => tests === 0);
    const undeclared = skipsOf(ran).filter(({ reason }) => !this.#maySkip(reason));
    const errors = [
      ...empty.map(({ file }) => `${file} ran no test`),
      ...undeclared.map(
        ({ name, reason }) =>
          `${job}: "${name}" was skipped for a reason that jobs.ts does not declare: ${reason}`,
      ),
    ];
    this.errors.push(...errors);
    this.#files.push(...files);
    this.#results.push({
      job,
      seconds: ran.seconds,
      cpuSeconds: ran.cpuSeconds,
      passed,
      failed: failed + errors.length,
      skipped: skipped - undeclared.length,
    });
  }

  total(key: keyof Counts): number {
    return sum(this.#results, key);
  }

  slowestFiles(): readonly string[] {
    const slowest = this.#files
      .toSorted((left, right) => right.seconds - left.seconds)
      .slice(0, SLOWEST_FILES);
    return [
      formatRow(['seconds', 'CPU s', 'tests'], 'file'),
      ...slowest.map((row) =>
        formatRow([row.seconds.toFixed(1), row.cpuSeconds.toFixed(1), row.tests], row.file),
      ),
    ];
  }

  /** A job's seconds are the sum over its processes, which overlap with each other and with other jobs. */
  jobs(): readonly string[] {
    return [...Map.groupBy(this.#results, ({ job }) => job)].map(([job, results]) =>
      formatRow(
        JOB_COLUMNS.map((key) => Math.round(sum(results, key))),
        job,
      ),
    );
  }
}
