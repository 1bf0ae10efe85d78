/** Warns of a schedule that probably fires at other times than its author expects. */
import type { Log } from '../core/log.ts';
import { looksLikeAws, YEAR_ADVICE } from './cron-fields.ts';
import type { CronSpec } from './croner.ts';
import { canonicalZoneOf } from './time-zone.ts';

/** The exceptions name UTC or a country, so they have only one meaning. */
const ABBREVIATION = /^(?!UTC|UCT|GMT|PRC|ROC|ROK)[A-Z]{3}$/;
/** Publishers choose the expressions, so the record of those that were reported needs a limit. */
const MAX_REPORTS = 100;
const reportedByScope = new WeakMap<object, Set<string>>();

/** Logs each warning once for each `scope`. Pass a long-lived object as `scope` if the log belongs to one delivery. */
export function warnOfMisleadingCron(
  spec: CronSpec | undefined,
  log: Pick<Log, 'warn'>,
  scope: object = log,
): void {
  if (spec === undefined) return;
  const reported = reportedByScope.get(scope) ?? new Set<string>();
  reportedByScope.set(scope, reported);
  // This is no error, because a schedule such as `0 */5 * * ? *` can be meant with seconds first.
  if (looksLikeAws(spec.cron) && reported.size < MAX_REPORTS && !reported.has(spec.cron)) {
    reported.add(spec.cron);
    log.warn(
      `A cron expression is read as "${spec.cron}", with ? as its hour or month, and may fire too often. ${YEAR_ADVICE}. Otherwise replace ? with *.`,
      { event: 'cron_year_field' },
    );
  }
  // Node reads `BST` as Dhaka, and `EST` as Panama, which has no daylight saving time.
  const abbreviation = spec.timeZone.toUpperCase();
  if (!ABBREVIATION.test(abbreviation) || reported.has(abbreviation)) return;
  const timeZone = canonicalZoneOf(abbreviation);
  if (timeZone === undefined) return;
  reported.add(abbreviation);
  log.warn(
    `The time zone abbreviation ${abbreviation} is read as ${timeZone}. Write the IANA name of the zone that you mean, in the form Area/City.`,
    { event: 'time_zone_abbreviation', timeZone },
  );
}
