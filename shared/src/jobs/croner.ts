/**
 * Computes the times at which a cron expression fires in a time zone, using the `croner` package.
 *
 * Daylight saving changes depend on the expression. If its seconds, minutes and hours are numbers, lists or ranges, it
 * names times of day. A skipped time then fires just after the gap, and a repeated time fires only the first time. With
 * `*` or a step in those fields, it is an interval that follows elapsed time. It does not fire in the gap, and fires in
 * both repeated hours.
 */
import { Cron } from 'croner';
import { optionError } from '../core/errors.ts';
import { findCronProblem, normalizeCron } from './cron-fields.ts';

/** Times are whole seconds, given in milliseconds since the epoch. */
export type DueTimes = Readonly<{
  /** Returns the first due time after `ms`, if there is one. */
  after(ms: number): number | undefined;
  /** Returns the last due time before `ms`, if there is one. */
  before(ms: number): number | undefined;
}>;

const EXPECTED_EXPRESSION =
  'a cron expression of five fields, or of six with seconds first, for example "30 2 * * *"';
/** Expressions have no year field, so any starting time shows whether one ever fires. */
const ARBITRARY_START_TIME = new Date('2024-01-01T00:00:00Z');

/** Throws ConfigError for an invalid time zone, an invalid expression or an expression that never fires. */
export function cronTimes(path: string, cron: string, timeZone: string): DueTimes {
  try {
    new Intl.DateTimeFormat('en', { timeZone });
  } catch {
    throw optionError(`${path}.timeZone`, timeZone, 'an IANA time zone, for example "Europe/Warsaw"');
  }
  const schedule = tryParseCron(cron, timeZone) ?? tryParseCron(normalizeCron(cron), timeZone);
  if (schedule === undefined) {
    const problem = findCronProblem(cron, (candidate) => tryParseCron(candidate, timeZone) !== undefined);
    throw optionError(`${path}.cron`, cron, `${EXPECTED_EXPRESSION}. This one is invalid: ${problem}`);
  }
  if (schedule.nextRun(ARBITRARY_START_TIME) === null)
    throw optionError(`${path}.cron`, cron, 'an expression that matches at least one date');
  return {
    after: (ms) => schedule.nextRun(new Date(ms))?.getTime(),
    before: (ms) => schedule.previousRuns(1, new Date(ms))[0]?.getTime(),
  };
}

function tryParseCron(cron: string, timezone: string): Cron | undefined {
  try {
    const schedule = new Cron(cron, { timezone, mode: '5-or-6-parts', fixedTimeRule: 'no-wildcard' });
    // Without a pattern, croner has read the string as a single date.
    return schedule.getPattern() === undefined ? undefined : schedule;
  } catch {
    return undefined;
  }
}
