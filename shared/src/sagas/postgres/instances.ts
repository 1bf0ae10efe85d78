/**
 * Validates instances and step records that are read from Postgres. An unrecognized row causes an error, so that it is
 * never overwritten.
 */
import { TransientError } from '../../core/errors.ts';
import { asCommitted, type Instance, type SagaState, type StepState, type StepStatus } from '../instance.ts';
import type { StepRecord, StepRecordState } from '../step-records.ts';

/** The format version of instances and step records. */
export const VERSION = 1;

type Check = (value: unknown) => boolean;
type Checks<Shape> = Readonly<Record<keyof Shape, Check>>;

const isText: Check = (value) => typeof value === 'string';
const isCount: Check = (value) => Number.isSafeInteger(value) && Number(value) >= 0;
const isTime: Check = (value) => typeof value === 'number' && Number.isFinite(value);
const isObject: Check = (value) => typeof value === 'object' && value !== null;
const isTrue: Check = (value) => value === true;
const orNone =
  (check: Check): Check =>
  (value) =>
    value === undefined || check(value);
const among =
  <Value extends string>(...accepted: readonly Value[]): Check =>
  (value) =>
    accepted.some((one) => one === value);
const listOf =
  (check: Check): Check =>
  (value) =>
    Array.isArray(value) && value.every(check);
const shaped =
  <Shape>(checks: Checks<Shape>): Check =>
  (value) =>
    isObject(value) && wrongField(value as object, checks) === undefined;

const wrongField = <Shape>(value: object, checks: Checks<Shape>): string | undefined =>
  Object.entries<Check>(checks).find(([name, isRight]) => !isRight(Reflect.get(value, name)))?.[0];

const STEP: Checks<StepState> = {
  status: among<StepStatus>(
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
  body: orNone(isText),
  sentAtMs: orNone((value) => value === 'commit' || isTime(value)),
  waitMs: orNone(isTime),
  known: orNone(isTrue),
  reply: orNone(isText),
  problem: orNone(isText),
};

const INSTANCE: Checks<Instance> = {
  ref: shaped<Instance['ref']>({ consumer: isText, saga: isText, id: isText }),
  version: isCount,
  startHash: isText,
  state: among<SagaState>('running', 'compensating', 'completed', 'compensated'),
  plan: listOf(
    shaped<Instance['plan'][number]>({
      name: isText,
      kind: among('begun', 'compensable', 'pivot', 'retriable'),
      group: isCount,
      topic: isText,
      timeoutMs: isTime,
      attempts: isCount,
    }),
  ),
  steps: (value) => isObject(value) && Object.values(value as object).every(shaped(STEP)),
  data: isText,
  reason: orNone(isText),
  deadlineAtMs: orNone(isTime),
  late: orNone(isTrue),
  arm: isCount,
  armedAtMs: orNone(isTime),
  wakeAtMs: orNone(isTime),
  failure: orNone(shaped<NonNullable<Instance['failure']>>({ text: isText, times: isCount })),
  history: listOf(
    shaped<Instance['history'][number]>({
      atMs: isTime,
      event: isText,
      id: orNone(isText),
      answer: orNone(isText),
    }),
  ),
  startedAtMs: isTime,
  atMs: isTime,
};

const STATE = among<StepRecordState>('started', 'done', 'refused', 'cancelled', 'undoing', 'undone');

export type StoredInstance = Readonly<{ id: string; v: number; writtenMs: number; instance: unknown }>;

/** Throws TransientError `UNREADABLE_SAGA`. */
export function instanceOf({ id, v, writtenMs, instance }: StoredInstance): Instance {
  const field =
    v !== VERSION ? 'v' : isObject(instance) ? wrongField(instance as object, INSTANCE) : 'instance';
  if (field !== undefined) throw unreadable('UNREADABLE_SAGA', `the saga ${id}`, field, v);
  return asCommitted(instance as Instance, writtenMs);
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
  if (v !== VERSION || !STATE(state))
    throw unreadable('UNREADABLE_STEP', `the step record ${id}`, v === VERSION ? 'state' : 'v', v);
  return {
    ref: { consumer, saga, id: sagaId, step },
    state: state as StepRecordState,
    reply,
    ...(code !== null && { code }),
    ...(body !== null && { body }),
  };
}

function unreadable(
  code: 'UNREADABLE_SAGA' | 'UNREADABLE_STEP',
  which: string,
  field: string,
  version: number,
): TransientError {
  const what =
    field === 'v'
      ? `it has the unknown format version ${version}`
      : `its field ${field} is missing or invalid`;
  return new TransientError(code, `Cannot read ${which}: ${what}.`);
}
