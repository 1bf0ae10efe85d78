/**
 * Builds a saga's outgoing messages: starts, commands, replies, timer messages (ticks) and operator calls.
 *
 * Each `dedupId` is derived from the message's purpose, so a message that a relay publishes twice is deduplicated. A
 * command's `dedupId` includes the attempt number, because a resent command must get a new reply.
 */
import { ATTRIBUTE } from '../core/attributes.ts';
import { hashOf } from '../core/hash.ts';
import type { Attributes, OutgoingMessage } from '../core/message.ts';
import {
  checkSagaId,
  type Command,
  type OperatorAction,
  type ReplyOutcome,
  SAGA_ATTRIBUTE,
  SWEEP_TIMER_MARKER,
} from './attributes.ts';
import type { Action, SagaRef, StepKind } from './instance.ts';

type SagaIdentity = Readonly<{ saga: string; id: string }>;

/** A command that the orchestrator is about to send. */
export type OutgoingCommand = Readonly<{
  step: string;
  topic: string;
  action: Action;
  attempt: number;
  kind: StepKind;
  isKnown: boolean;
  /** JSON, or empty. */
  body: string;
}>;

/** Throws PermanentError `INVALID_ATTRIBUTE` for an ID that is not 1 to 512 bytes. */
export function startMessage(
  topic: string,
  { saga, id, version, body }: SagaIdentity & Readonly<{ version: number; body: string }>,
): OutgoingMessage {
  checkSagaId(id);
  return buildMessage(topic, body, {
    ...commonAttributes({ saga, id }, 'start', undefined),
    [SAGA_ATTRIBUTE.sagaVersion]: String(version),
    [ATTRIBUTE.dedupId]: hashOf('saga start', saga, id),
  });
}

export function commandMessage(
  { saga, id }: SagaRef,
  { step, topic, action, attempt, kind, isKnown, body }: OutgoingCommand,
  replyTo: string,
  causationId: string | undefined,
): OutgoingMessage {
  return buildMessage(topic, body, {
    ...commonAttributes({ saga, id }, action, causationId),
    ...stepAttributes(step, attempt),
    [SAGA_ATTRIBUTE.sagaKind]: kind,
    ...(isKnown && { [SAGA_ATTRIBUTE.sagaKnown]: 'true' }),
    [SAGA_ATTRIBUTE.replyTo]: replyTo,
    [ATTRIBUTE.dedupId]: hashOf('saga command', saga, id, step, action, String(attempt)),
  });
}

export function replyMessage(
  command: Command,
  result: Readonly<{ outcome: ReplyOutcome; reply: string; code?: string }>,
  causationId: string | undefined,
): OutgoingMessage {
  const { saga, id, step, action, attempt, replyTo } = command;
  const { outcome, reply, code } = result;
  return buildMessage(replyTo, reply, {
    ...commonAttributes({ saga, id }, action, causationId),
    ...stepAttributes(step, attempt),
    [SAGA_ATTRIBUTE.sagaOutcome]: outcome,
    ...(code !== undefined && { [SAGA_ATTRIBUTE.sagaCode]: code }),
    // A rejection that is not recorded may be followed by a different reply to the same attempt.
    [ATTRIBUTE.dedupId]: hashOf('saga reply', saga, id, step, action, String(attempt), outcome, code ?? ''),
  });
}

export function tickMessage(
  { saga, id }: SagaRef,
  { arm, atMs }: Readonly<{ arm: number; atMs: number }>,
  topic: string,
  causationId: string | undefined,
): OutgoingMessage {
  return buildMessage(topic, '', {
    ...commonAttributes({ saga, id }, 'tick', causationId),
    [SAGA_ATTRIBUTE.sagaArm]: String(arm),
    [ATTRIBUTE.deliverAt]: new Date(Math.ceil(atMs)).toISOString(),
    [ATTRIBUTE.dedupId]: hashOf('saga tick', saga, id, String(arm)),
  });
}

/** Builds a tick that replaces a lost timer. `callId` must be unique for each sweep. */
export const sweepMessage = ({ saga, id }: SagaRef, topic: string, callId: string): OutgoingMessage =>
  buildMessage(topic, '', {
    ...commonAttributes({ saga, id }, 'tick', undefined),
    [SAGA_ATTRIBUTE.sagaArm]: SWEEP_TIMER_MARKER,
    [ATTRIBUTE.dedupId]: hashOf('saga sweep', saga, id, callId),
  });

/** `callId` becomes the `dedupId`. The result is stored under that ID in the instance's history. */
export const operatorMessage = (
  { saga, id }: SagaRef,
  action: OperatorAction,
  body: string,
  topic: string,
  callId: string,
): OutgoingMessage =>
  buildMessage(topic, body, {
    ...commonAttributes({ saga, id }, action, undefined),
    [ATTRIBUTE.dedupId]: callId,
  });

const commonAttributes = (
  { saga, id }: SagaIdentity,
  action: string,
  causationId: string | undefined,
): Attributes => ({
  [SAGA_ATTRIBUTE.saga]: saga,
  [SAGA_ATTRIBUTE.sagaId]: id,
  [SAGA_ATTRIBUTE.sagaAction]: action,
  [SAGA_ATTRIBUTE.correlationId]: `${saga}/${id}`,
  ...(causationId !== undefined && { [SAGA_ATTRIBUTE.causationId]: causationId }),
});

const stepAttributes = (step: string, attempt: number): Attributes => ({
  [SAGA_ATTRIBUTE.sagaStep]: step,
  [SAGA_ATTRIBUTE.sagaAttempt]: String(attempt),
});

const buildMessage = (topic: string, body: string, attributes: Attributes): OutgoingMessage => ({
  topic,
  data: Buffer.from(body, 'utf8'),
  attributes,
});
