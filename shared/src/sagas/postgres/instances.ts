/**
 * Validates instances and step records that are read from Postgres. An unrecognized row causes an error, so that it is
 * never overwritten.
 */
import { TransientError } from '../../core/errors.ts';
import {
  withCommitTime,
  type Instance,
  type SagaState,
  type StepState,
  type StepStatus,
} from '../instance.ts';
import type { StepRecord, StepRecordState } from '../step-records.ts';

/** The format version of instances and step records. */
export const FORMAT_VERSION = 1;

type Check = (value: unknown) => boolean;
type Checks<Shape> = Readonly<Record<keyof Shape, Check>>;

const isString: Check = (value) => typeof value === 'string';
const isCount: Check = (value) => Number.isSafeInteger(value) && Number(value) >= 0;
const isTime: Check = (value) => typeof value === 'number' && Number.isFinite(value);
const isObject: Check = (value) => typeof value === 'object' && value !== null;
const isTrue: Check = (value) => value === true;
const optional =
  (check: Check): Check =>
  (value) =>
    value === undefined || check(value);
const isOneOf =
  <Value extends string>(...accepted: readonly Value[]): Check =>
  (value) =>
    accepted.some((candidate) => candidate === value);
const listOf =
  (check: Check): Check =>
  (value) =>
    Array.isArray(value) && value.every(check);
const hasShape =
  <Shape>(checks: Checks<Shape>): Check =>
  (value) =>
    isObject(value) && findInvalidField(value as object, checks) === undefined;

const findInvalidField = <Shape>(value: object, checks: Checks<Shape>): string | undefined =>
  Object.entries<Check>(checks).find(([name, isValid]) => !isValid(Reflect.get(value, name)))?.[0];

const STEP_CHECKS: Checks<StepState> = {
  status: isOneOf<StepStatus>(
    'idle',
    'skipped',
    'doing',
    'withdrawing',
    'done',
    'refused',
    'undoing',
    'undone',
  ),
  attempt: isCount,
  body: optional(isString),
  sentAtMs: optional((value) => value === 'commit' || isTime(value)),
  waitMs: optional(isTime),
  known: optional(isTrue),
  reply: optional(isString),
  problem: optional(isString),
};

const INSTANCE_CHECKS: Checks<Instance> = {
  ref: hasShape<Instance['ref']>({ consumer: isString, saga: isString, id: isString }),
  version: isCount,
  startHash: isString,
  state: isOneOf<SagaState>('running', 'compensating', 'completed', 'compensated'),
  plan: listOf(
    hasShape<Instance['plan'][number]>({
      name: isString,
      kind: isOneOf('begun', 'compensable', 'pivot', 'retriable'),
      group: isCount,
      topic: isString,
      timeoutMs: isTime,
      attempts: isCount,
    }),
  ),
  steps: (value) => isObject(value) && Object.values(value as object).every(hasShape(STEP_CHECKS)),
  data: isString,
  reason: optional(isString),
  deadlineAtMs: optional(isTime),
  late: optional(isTrue),
  arm: isCount,
  armedAtMs: optional(isTime),
  wakeAtMs: optional(isTime),
  failure: optional(hasShape<NonNullable<Instance['failure']>>({ text: isString, times: isCount })),
  history: listOf(
    hasShape<Instance['history'][number]>({
      atMs: isTime,
      event: isString,
      id: optional(isString),
      answer: optional(isString),
    }),
  ),
  startedAtMs: isTime,
  atMs: isTime,
};

const isRecordState = isOneOf<StepRecordState>(
  'started',
  'done',
  'refused',
  'cancelled',
  'undoing',
  'undone',
);

export type StoredInstance = Readonly<{ id: string; v: number; writtenMs: number; instance: unknown }>;

/** Throws TransientError `UNREADABLE_SAGA`. */
export function instanceOf({ id, v, writtenMs, instance }: StoredInstance): Instance {
  const field =
    v !== FORMAT_VERSION
      ? 'v'
      : isObject(instance)
        ? findInvalidField(instance as object, INSTANCE_CHECKS)
        : 'instance';
  if (field !== undefined) throw unreadableRowError('UNREADABLE_SAGA', `the saga ${id}`, field, v);
  return withCommitTime(instance as Instance, writtenMs);
}

export type StoredStep = Readonly<{
  id: string;
  v: number;
  consumer: string;
  saga: string;
  sagaId: string;
  step: string;
  state: string;
  reply: string;
  code: string | null;
  body: string | null;
}>;

/** Throws TransientError `UNREADABLE_STEP`. */
export function recordOf(stored: StoredStep): StepRecord {
  const { id, v, consumer, saga, sagaId, step, state, reply, code, body } = stored;
  if (v !== FORMAT_VERSION || !isRecordState(state))
    throw unreadableRowError(
      'UNREADABLE_STEP',
      `the step record ${id}`,
      v === FORMAT_VERSION ? 'state' : 'v',
      v,
    );
  return {
    ref: { consumer, saga, id: sagaId, step },
    state: state as StepRecordState,
    reply,
    ...(code !== null && { code }),
    ...(body !== null && { body }),
  };
}

function unreadableRowError(
  code: 'UNREADABLE_SAGA' | 'UNREADABLE_STEP',
  subject: string,
  field: string,
  version: number,
): TransientError {
  const problem =
    field === 'v'
      ? `it has the unknown format version ${version}`
      : `its field ${field} is missing or invalid`;
  return new TransientError(code, `Cannot read ${subject}: ${problem}.`);
}
