/** Checks the fields of stored instances and step records, for every database. */
import { SAGA_STATES, type StepKind, type StepPlan, type StepStatus } from './instance.ts';
import type { StepRecordState } from './step-records.ts';

export type ValuePredicate = (value: unknown) => boolean;
export type FieldChecks<Shape = Record<string, unknown>> = Readonly<Record<keyof Shape, ValuePredicate>>;

export const isString: ValuePredicate = (value) => typeof value === 'string';
export const isCount: ValuePredicate = (value) => Number.isSafeInteger(value) && Number(value) >= 0;
export const isTime: ValuePredicate = (value) => typeof value === 'number' && Number.isFinite(value);
export const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null;
const isOneOf =
  <Value extends string>(...acceptedValues: readonly Value[]): ValuePredicate =>
  (value) =>
    acceptedValues.some((candidate) => candidate === value);
export const listOf =
  (isValidValue: ValuePredicate): ValuePredicate =>
  (value) =>
    Array.isArray(value) && value.every(isValidValue);
export const mapOf =
  (isValidValue: ValuePredicate): ValuePredicate =>
  (value) =>
    isObject(value) && Object.values(value).every(isValidValue);
export const hasShape =
  <Shape>(checks: FieldChecks<Shape>): ValuePredicate =>
  (value) =>
    isObject(value) && findInvalidField(value, checks) === undefined;

export const findInvalidField = <Shape>(value: object, checks: FieldChecks<Shape>): string | undefined =>
  Object.entries<ValuePredicate>(checks).find(([name, isValid]) => !isValid(Reflect.get(value, name)))?.[0];

/** The field `v` holds the format version. */
export const describeInvalidField = (field: string, version: unknown): string =>
  field === 'v'
    ? `it has the unknown format version ${String(version)}`
    : `its field ${field} is missing or invalid`;

export const isSagaState: ValuePredicate = isOneOf(...SAGA_STATES);
export const isStepStatus: ValuePredicate = isOneOf<StepStatus>(
  'idle',
  'skipped',
  'doing',
  'withdrawing',
  'done',
  'refused',
  'undoing',
  'undone',
);
export const isRecordState: ValuePredicate = isOneOf<StepRecordState>(
  'started',
  'done',
  'refused',
  'cancelled',
  'undoing',
  'undone',
);
export const isPlan: ValuePredicate = listOf(
  hasShape<StepPlan>({
    name: isString,
    kind: isOneOf<StepKind>('begun', 'compensable', 'pivot', 'retriable'),
    group: isCount,
    topic: isString,
    timeoutMs: isTime,
    attempts: isCount,
  }),
);
