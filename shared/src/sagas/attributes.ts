/**
 * Parses the message attributes that orchestrators and participants exchange. They are part of the wire contract, so
 * programs in any language can use them. A message with an invalid value becomes a dead letter.
 */
import { PermanentError } from '../core/errors.ts';
import { type Attributes, byteLength, type Message } from '../core/message.ts';
import { SAGA_ATTEMPT_ATTRIBUTE } from '../inbox/resent-command.ts';
import type { Action, StepKind } from './instance.ts';

export const SAGA_ATTRIBUTE = {
  /** The definition's name. */
  saga: 'saga',
  /** The instance ID. */
  sagaId: 'sagaId',
  sagaAction: 'sagaAction',
  /** On a start: the version of the definition to run. */
  sagaVersion: 'sagaVersion',
  sagaStep: 'sagaStep',
  sagaAttempt: SAGA_ATTEMPT_ATTRIBUTE,
  /** On a command: the step's kind. It decides whether a rejection is final and what a missing record means. */
  sagaKind: 'sagaKind',
  /** On an undo: `true` if the orchestrator knows that the step was done. */
  sagaKnown: 'sagaKnown',
  /** On a reply: the result of the command. */
  sagaOutcome: 'sagaOutcome',
  /** On a reply: a short code that explains a rejection. */
  sagaCode: 'sagaCode',
  /** On a command: the topic for its reply. */
  replyTo: 'replyTo',
  /** On a timer message (a tick): the timer's number. */
  sagaArm: 'sagaArm',
  correlationId: 'correlationId',
  /** The `dedupId` of the message that caused this one. */
  causationId: 'causationId',
} as const;

export type ReplyOutcome = 'done' | 'refused' | 'cancelled' | 'undone' | 'missing' | 'withdrawn';
export type OperatorAction = 'cancel' | 'retry' | 'settle';

/** Replaces the timer number on a tick that the sweep publishes. */
export const SWEEP_TIMER_MARKER = 'sweep';

export type Command = Readonly<{
  saga: string;
  id: string;
  step: string;
  action: Action;
  attempt: number;
  kind: StepKind;
  isKnown: boolean;
  replyTo: string;
}>;

export type OrchestratorMessage = Readonly<{ saga: string; id: string }> &
  (
    | Readonly<{ action: 'start'; version?: number }>
    | Readonly<{ action: Action; step: string; attempt: number; outcome: ReplyOutcome; code?: string }>
    | Readonly<{ action: 'tick'; arm: number | typeof SWEEP_TIMER_MARKER }>
    | Readonly<{ action: OperatorAction }>
  );

const STEP_KINDS: readonly string[] = [
  'begun',
  'compensable',
  'pivot',
  'retriable',
] satisfies readonly StepKind[];
const COMMAND_ACTIONS: readonly string[] = ['do', 'undo', 'withdraw'] satisfies readonly Action[];
const OPERATOR_ACTIONS: readonly string[] = ['cancel', 'retry', 'settle'] satisfies readonly OperatorAction[];

const OUTCOMES_BY_ACTION: Readonly<Record<Action, readonly string[]>> = {
  do: ['done', 'refused', 'cancelled'] satisfies readonly ReplyOutcome[],
  undo: ['undone', 'refused', 'missing'] satisfies readonly ReplyOutcome[],
  withdraw: ['withdrawn', 'done'] satisfies readonly ReplyOutcome[],
};

const MAX_SAGA_NAME_BYTES = 256;
const MAX_ID_BYTES = 512;
const MAX_STEP_NAME_BYTES = 100;
const MAX_REPLY_TO_BYTES = 1_024;
const MAX_CODE_BYTES = 100;
const MAX_QUOTED_LENGTH = 60;

/** Throws PermanentError `INVALID_ATTRIBUTE` if the message is not a valid command. */
export function parseCommand({ attributes }: Pick<Message, 'attributes'>): Command {
  const { sagaAction, sagaKind, sagaKnown, replyTo } = SAGA_ATTRIBUTE;
  const action = readEnumAttribute(attributes, sagaAction, COMMAND_ACTIONS) as Action;
  const knownAttribute = attributes[sagaKnown];
  if (knownAttribute !== undefined && knownAttribute !== 'true')
    throw invalidAttributeError(sagaKnown, knownAttribute, '"true" or no value');
  return {
    ...parseInstance(attributes),
    ...parseStep(attributes),
    action,
    kind: readEnumAttribute(attributes, sagaKind, STEP_KINDS) as StepKind,
    isKnown: knownAttribute === 'true',
    replyTo: readTextAttribute(attributes, replyTo, MAX_REPLY_TO_BYTES),
  };
}

/** Throws PermanentError `INVALID_ATTRIBUTE` for a message that is not for an orchestrator. */
export function parseOrchestratorMessage({ attributes }: Pick<Message, 'attributes'>): OrchestratorMessage {
  const { sagaAction, sagaVersion, sagaArm, sagaOutcome, sagaCode } = SAGA_ATTRIBUTE;
  const instance = parseInstance(attributes);
  const action = readEnumAttribute(attributes, sagaAction, [
    'start',
    'tick',
    ...COMMAND_ACTIONS,
    ...OPERATOR_ACTIONS,
  ]);
  if (action === 'start') {
    const hasVersion = attributes[sagaVersion] !== undefined;
    return {
      ...instance,
      action,
      ...(hasVersion && { version: readIntegerAttribute(attributes, sagaVersion) }),
    };
  }
  if (action === 'tick') {
    const isSweep = attributes[sagaArm] === SWEEP_TIMER_MARKER;
    return {
      ...instance,
      action,
      arm: isSweep ? SWEEP_TIMER_MARKER : readIntegerAttribute(attributes, sagaArm),
    };
  }
  if (OPERATOR_ACTIONS.includes(action)) return { ...instance, action: action as OperatorAction };
  const commandAction = action as Action;
  return {
    ...instance,
    ...parseStep(attributes),
    action: commandAction,
    outcome: readEnumAttribute(attributes, sagaOutcome, OUTCOMES_BY_ACTION[commandAction]) as ReplyOutcome,
    ...(attributes[sagaCode] !== undefined && {
      code: readTextAttribute(attributes, sagaCode, MAX_CODE_BYTES),
    }),
  };
}

/** Throws PermanentError `INVALID_ATTRIBUTE`. */
export function checkSagaId(id: unknown): asserts id is string {
  checkText(SAGA_ATTRIBUTE.sagaId, id, MAX_ID_BYTES);
}

/** Checks a rejection code. Throws PermanentError `INVALID_ATTRIBUTE`. */
export function checkRejectionCode(code: unknown): asserts code is string {
  checkText(SAGA_ATTRIBUTE.sagaCode, code, MAX_CODE_BYTES);
}

const parseInstance = (attributes: Attributes): Readonly<{ saga: string; id: string }> => ({
  saga: readTextAttribute(attributes, SAGA_ATTRIBUTE.saga, MAX_SAGA_NAME_BYTES),
  id: readTextAttribute(attributes, SAGA_ATTRIBUTE.sagaId, MAX_ID_BYTES),
});

const parseStep = (attributes: Attributes): Readonly<{ step: string; attempt: number }> => ({
  step: readTextAttribute(attributes, SAGA_ATTRIBUTE.sagaStep, MAX_STEP_NAME_BYTES),
  attempt: readIntegerAttribute(attributes, SAGA_ATTRIBUTE.sagaAttempt),
});

function readTextAttribute(attributes: Attributes, name: string, maxBytes: number): string {
  const value: unknown = attributes[name];
  checkText(name, value, maxBytes);
  return value;
}

function checkText(name: string, value: unknown, maxBytes: number): asserts value is string {
  const isValid =
    typeof value === 'string' && value !== '' && byteLength(value) <= maxBytes && value.isWellFormed();
  if (!isValid) throw invalidAttributeError(name, value, `1 to ${maxBytes} bytes of well-formed Unicode`);
}

function readIntegerAttribute(attributes: Attributes, name: string): number {
  const value = attributes[name];
  if (value === undefined || !/^[1-9][0-9]{0,14}$/.test(value))
    throw invalidAttributeError(name, value, 'an integer of 1 or more, in digits only');
  return Number(value);
}

function readEnumAttribute(attributes: Attributes, name: string, acceptedValues: readonly string[]): string {
  const value = attributes[name];
  if (value === undefined || !acceptedValues.includes(value))
    throw invalidAttributeError(name, value, `one of ${acceptedValues.join(', ')}`);
  return value;
}

function invalidAttributeError(name: string, value: unknown, expectedText: string): PermanentError {
  const truncatedValue =
    typeof value === 'string' && value.length > MAX_QUOTED_LENGTH
      ? `${value.slice(0, MAX_QUOTED_LENGTH)}…`
      : value;
  const description = typeof value === 'string' ? JSON.stringify(truncatedValue) : `of type ${typeof value}`;
  return new PermanentError(
    'INVALID_ATTRIBUTE',
    `Attribute ${name} is ${description}. Expected: ${expectedText}.`,
  );
}
