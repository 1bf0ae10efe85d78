/** Validators for fault plans. Each throws a one-line error that names the field and the expected value. */

export type Json = Readonly<Record<string, unknown>>;

export class PlanError extends Error {
  constructor(message: string) {
    super(message);
    this.name = 'PlanError';
  }
}

const MAX_VALUE_LENGTH = 100;

const formatValue = (value: unknown): string => {
  const json = value === undefined ? 'missing' : JSON.stringify(value);
  return json.length > MAX_VALUE_LENGTH ? `${json.slice(0, MAX_VALUE_LENGTH)}…` : json;
};

export const planError = (fieldPath: string, value: unknown, expected: string): PlanError =>
  new PlanError(`${fieldPath} is ${formatValue(value)}. Expected: ${expected}.`);

export function expectObject(fieldPath: string, value: unknown): Json {
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) return value as Json;
  throw planError(fieldPath, value, 'an object');
}

/** Throws for a field that is not in `allowedFields`. */
export function rejectUnknownFields(fieldPath: string, value: Json, allowedFields: readonly string[]): void {
  for (const field of Object.keys(value)) {
    if (allowedFields.includes(field)) continue;
    const fullPath = fieldPath === '' ? field : `${fieldPath}.${field}`;
    throw new PlanError(
      `${fullPath} is an unknown field. Expected: ${allowedFields.join(', ') || 'no fields'}.`,
    );
  }
}

export function expectArray(fieldPath: string, value: unknown, maxLength: number): readonly unknown[] {
  if (Array.isArray(value) && value.length <= maxLength) return value;
  throw Array.isArray(value)
    ? new PlanError(`${fieldPath} has ${value.length} entries. Expected: at most ${maxLength}.`)
    : planError(fieldPath, value, 'an array');
}

export function expectNonEmptyString(fieldPath: string, value: unknown): string {
  if (typeof value === 'string' && value !== '') return value;
  throw planError(fieldPath, value, 'a string');
}

export function expectOneOf<Name extends string>(
  fieldPath: string,
  value: unknown,
  names: readonly Name[],
): Name {
  const match = names.find((name) => name === value);
  if (match !== undefined) return match;
  throw planError(fieldPath, value, names.join(', '));
}

export function expectInteger(fieldPath: string, value: unknown, min: number, max: number): number {
  if (typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max) return value;
  throw planError(fieldPath, value, `an integer from ${min} to ${max}`);
}
