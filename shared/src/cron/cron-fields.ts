/**
 * Rewrites the common cron spellings that `croner` rejects, and finds the field that makes an expression invalid.
 * Spellings that `croner` accepts are left unchanged.
 */

type CronField = Readonly<{ name: string; min: number; max: number; names?: readonly string[] }>;

const MONTH_NAMES = 'january february march april may june july august september october november december';
const WEEKDAY_NAMES = 'sunday monday tuesday wednesday thursday friday saturday';

const FIELDS: readonly CronField[] = [
  { name: 'second', min: 0, max: 59 },
  { name: 'minute', min: 0, max: 59 },
  { name: 'hour', min: 0, max: 23 },
  { name: 'day-of-month', min: 1, max: 31 },
  { name: 'month', min: 1, max: 12, names: MONTH_NAMES.split(' ') },
  { name: 'day-of-week', min: 0, max: 7, names: WEEKDAY_NAMES.split(' ') },
];

const MACROS: ReadonlyMap<string, string> = new Map([
  ['@hourly', '0 * * * *'],
  ['@daily', '0 0 * * *'],
  ['@midnight', '0 0 * * *'],
  ['@weekly', '0 0 * * 0'],
  ['@monthly', '0 0 1 * *'],
  ['@yearly', '0 0 1 1 *'],
  ['@annually', '0 0 1 1 *'],
]);

export const looksLikeMacro = (cron: string): boolean => cron.trimStart().startsWith('@');

/** Returns the five fields of a macro such as `@daily`, and any other expression unchanged. */
export const expandMacro = (cron: string): string => MACROS.get(cron.trim().toLowerCase()) ?? cron;

export const splitFields = (cron: string): string[] => cron.split(/\s+/).filter((text) => text !== '');

/** Returns five fields for six whose seconds are zero, and any other expression unchanged. */
export function withoutZeroSeconds(cron: string): string {
  const [seconds = '', ...otherFields] = splitFields(cron);
  return otherFields.length === 5 && /^0+$/.test(seconds) ? otherFields.join(' ') : cron;
}

/** Pairs each field with its text. Empty if the expression has neither five nor six fields. */
function pairFields(cron: string): readonly Readonly<{ field: CronField; text: string }>[] {
  const fieldTexts = splitFields(cron);
  if (fieldTexts.length !== 5 && fieldTexts.length !== 6) return [];
  return FIELDS.slice(-fieldTexts.length).map((field, index) => ({ field, text: fieldTexts[index] ?? '' }));
}

/** Rewrites full names (`Monday`), steps from a start (`0/15`) and ranges that wrap around (`22-2`, `FRI-MON`). */
export function normalizeCron(cron: string): string {
  const fields = pairFields(cron);
  return fields.length === 0 ? cron : fields.map(({ field, text }) => normalizeField(field, text)).join(' ');
}

const normalizeField = (field: CronField, text: string): string =>
  text
    .replaceAll(/[a-z]{4,}/gi, (word) =>
      field.names?.includes(word.toLowerCase()) ? word.slice(0, 3) : word,
    )
    .split(',')
    .map((item) => normalizeItem(field, item))
    .join(',');

function normalizeItem(field: CronField, item: string): string {
  const [, start = '', separator, end = ''] = /^(\w+)([-/])(\w+)$/.exec(item) ?? [];
  const from = valueOf(field, start);
  if (from === undefined) return item;
  // Schedulers disagree on whether a step through the week reaches day 7.
  if (separator === '/') return field.max === 7 ? item : `${from}-${field.max}/${end}`;
  const to = valueOf(field, end);
  if (to === undefined || from <= to) return item;
  return `${from}-${field.max},${field.min}-${to}`;
}

function valueOf({ min, max, names = [] }: CronField, text: string): number | undefined {
  const index = names.findIndex((name) => name.slice(0, 3) === text.toLowerCase());
  const value = index >= 0 ? min + index : /^\d+$/.test(text) ? Number(text) : NaN;
  return value >= min && value <= max ? value : undefined;
}

/** The cause of an invalid expression. `isValid` tests a normalized expression with six fields. */
export function findCronProblem(cron: string, isValid: (cron: string) => boolean): string {
  const fields = pairFields(cron);
  if (fields.length === 0) {
    if (looksLikeMacro(cron)) return 'the only shortcuts are @hourly, @daily, @weekly, @monthly and @yearly';
    const { length } = splitFields(cron);
    return `it has ${length} ${length === 1 ? 'field' : 'fields'}`;
  }
  for (const { field, text } of fields) {
    for (const item of new Set(text.split(','))) {
      const singleItemFields = FIELDS.map((other) => (other === field ? normalizeField(field, item) : '*'));
      if (item === '' || !isValid(singleItemFields.join(' ')))
        return `in the ${field.name} field, ${describeProblem(field, item)}`;
    }
  }
  return 'its fields cannot be combined';
}

function describeProblem(field: CronField, item: string): string {
  if (item === '') return 'a list has an empty item';
  const quotedItem = JSON.stringify(item.slice(0, 40));
  const { min, max, names } = field;
  const [range = '', step] = item.split('/');
  const isValue = (text: string): boolean => valueOf(field, normalizeField(field, text)) !== undefined;
  const rangeEnds = range.split('-');
  if (range !== '*' && (rangeEnds.length > 2 || !rangeEnds.every(isValue))) {
    const namesHint = names === undefined ? '' : ` or a name such as ${names[0]?.slice(0, 3).toUpperCase()}`;
    return `${quotedItem} is not a value or range from ${min} to ${max}${namesHint}`;
  }
  const maxStep = names?.length ?? max - min + 1;
  if (step === undefined || !/^\d+$/.test(step) || Number(step) < 1 || Number(step) > maxStep)
    return `the step of ${quotedItem} is not an integer from 1 to ${maxStep}`;
  return `schedulers disagree on the meaning of ${quotedItem}, so list its values instead`;
}
