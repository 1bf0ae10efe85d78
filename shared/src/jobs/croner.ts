/** The cron expressions of recurring jobs. A worker validates them synchronously, so `croner` is a static import. */
import { Cron } from 'croner';
import { optionError } from '../core/errors.ts';
import { type DueTimes, parseCron } from '../cron/croner.ts';

/** Throws ConfigError for an invalid time zone, an invalid expression or an expression that never fires. */
export function cronTimes(path: string, cron: string, timeZone: string): DueTimes {
  const spec = { cron, timeZone };
  return parseCron({ Cron }, spec, {
    format: 'a cron expression of five fields, or of six with seconds first, for example "30 2 * * *"',
    invalid: (field, expected) => optionError(`${path}.${field}`, spec[field], expected),
  });
}
