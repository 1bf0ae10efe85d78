/** Parses the attributes `scheduleCron` and `scheduleTimeZone`. */
import { asksForRecurrence, ATTRIBUTE, invalidAttributeError } from '../core/attributes.ts';
import type { Attributes } from '../core/message.ts';
import { splitFields } from './cron-fields.ts';
import { type Croner, type CronSpec, type DueTimes, parseCron } from './croner.ts';

const FORMAT = 'a cron expression of five fields, for example "0 9 * * MON"';
const ATTRIBUTE_BY_FIELD = { cron: ATTRIBUTE.scheduleCron, timeZone: ATTRIBUTE.scheduleTimeZone } as const;

/** Returns undefined if the message does not set a recurring schedule. */
export function cronSpecOf(attributes: Attributes): CronSpec | undefined {
  const { [ATTRIBUTE.scheduleCron]: cron = '', [ATTRIBUTE.scheduleTimeZone]: timeZone = 'UTC' } = attributes;
  return asksForRecurrence(attributes) ? { cron, timeZone } : undefined;
}

/** Throws PermanentError `INVALID_ATTRIBUTE`. */
export function parseScheduleCron(croner: Croner, spec: CronSpec): DueTimes {
  const invalid = (field: keyof CronSpec, expected: string): Error =>
    invalidAttributeError(ATTRIBUTE_BY_FIELD[field], spec[field], expected);
  const { length } = splitFields(spec.cron);
  if (length !== 5) throw invalid('cron', `${FORMAT}. This one has ${length}`);
  return parseCron(croner, spec, { format: FORMAT, invalid });
}
