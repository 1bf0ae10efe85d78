/**
 * Computes the times at which a cron expression fires in a time zone, using the `croner` package. Callers pass the
 * package in, so that a program without cron expressions never loads it.
 *
 * Daylight saving changes depend on the expression. If its seconds, minutes and hours are numbers, lists or ranges, it
 * names times of day. A skipped time then fires just after the gap, and a repeated time fires only the first time. With
 * `*` or a step in those fields, it is an interval that follows elapsed time. It does not fire in the gap, and fires in
 * both repeated hours.
 */
import { createRequire } from 'node:module';
import type { Cron } from 'croner';
import { findCronProblem, normalizeCron } from './cron-fields.ts';

export type Croner = Readonly<{ Cron: typeof Cron }>;

let requiredCroner: Croner | undefined;

/** Returns undefined in a bundle that runs without `node_modules`. */
export function requireCroner(): Croner | undefined {
  try {
    requiredCroner ??= createRequire(import.meta.url)('croner') as Croner;
    return requiredCroner;
  } catch {
    return undefined;
  }
}

/** Prefers `require`, because a virtual clock cannot wait for the file reads of `import`. Bundlers follow `import`. */
export const importCroner = async (): Promise<Croner> => requireCroner() ?? import('croner');

/** Times are whole seconds, given in milliseconds since the epoch. */
export type DueTimes = Readonly<{
  /** Returns the first due time after `ms`, if there is one. */
  after(ms: number): number | undefined;
  /** Returns the last due time before `ms`, if there is one. */
  before(ms: number): number | undefined;
}>;

export type CronSpec = Readonly<{ cron: string; timeZone: string }>;

/** How a caller reports an invalid value. `format` describes the expressions that the caller accepts. */
export type CronErrors = Readonly<{
  format: string;
  invalid(field: keyof CronSpec, expected: string): Error;
}>;

/** Expressions have no year field, so any starting time shows whether one ever fires. */
const ARBITRARY_START_TIME = new Date('2024-01-01T00:00:00Z');

/** Throws for an invalid time zone, an invalid expression or an expression that never fires. */
export function parseCron(croner: Croner, { cron, timeZone }: CronSpec, errors: CronErrors): DueTimes {
  try {
    new Intl.DateTimeFormat('en', { timeZone });
  } catch {
    throw errors.invalid('timeZone', 'an IANA time zone, for example "Europe/Warsaw"');
  }
  const tryParse = (candidate: string): Cron | undefined => tryParseCron(croner, candidate, timeZone);
  const schedule = tryParse(cron) ?? tryParse(normalizeCron(cron));
  if (schedule === undefined) {
    const problem = findCronProblem(cron, (candidate) => tryParse(candidate) !== undefined);
    throw errors.invalid('cron', `${errors.format}. This one is invalid: ${problem}`);
  }
  if (schedule.nextRun(ARBITRARY_START_TIME) === null)
    throw errors.invalid('cron', 'an expression that matches at least one date');
  return {
    after: (ms) => schedule.nextRun(new Date(ms))?.getTime(),
    before: (ms) => schedule.previousRuns(1, new Date(ms))[0]?.getTime(),
  };
}

function tryParseCron(croner: Croner, cron: string, timezone: string): Cron | undefined {
  try {
    const schedule = new croner.Cron(cron, { timezone, mode: '5-or-6-parts', fixedTimeRule: 'no-wildcard' });
    // Without a pattern, croner has read the string as a single date.
    return schedule.getPattern() === undefined ? undefined : schedule;
  } catch {
    return undefined;
  }
}
