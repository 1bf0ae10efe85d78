/**
 * The claim check pattern: a message that is too large for a task goes to the payload store, and the task carries a
 * reference.
 *
 * The payload is stored before the task is created. It excludes the delivery's trace context, so a redelivery produces
 * the same reference.
 */
import { ATTRIBUTE } from '../core/attributes.ts';
import { PermanentError, TransientError } from '../core/errors.ts';
import { type Attributes, LIMITS, type Message, messageBytes } from '../core/message.ts';
import { payloadRef, type PayloadRef, type PayloadStore } from '../payload/payload-store.ts';
import { decodeMessage, encodeMessage } from '../core/stored-message.ts';
import { type Delayed, payloadOwnerOf, encodeDelayed, taskFor } from './task-body.ts';
import { checkMessage } from './task-body-fields.ts';
import type { Task, TaskQueue } from './task-queue.ts';

export type TaskEncoding = Readonly<{
  queue: Pick<TaskQueue, 'overheadBytes'>;
  /** Without it, an oversized message is a permanent error. */
  payloads?: PayloadStore | undefined;
  /** The limit for the body, name, target and headers together. */
  maxTaskBytes: number;
  /** The message without this delivery's trace context (default: `delayed.message`). */
  plain?: Message;
  /** The payload's owner, which is the same for every redelivery (default: `payloadOwnerOf(delayed)`). */
  owner?: string;
}>;

/**
 * Returns a form of `delayed` that fits a task. It tries the message unchanged, then without its trace context, then as
 * a stored payload. Throws PermanentError `TASK_TOO_LARGE` if none fits.
 */
export async function offload(delayed: Delayed, encoding: TaskEncoding): Promise<Delayed> {
  return (await encodeOrOffload(delayed, encoding)).delayed;
}

/** Returns the task, after storing its payload if necessary. Throws the errors of `offload`. */
export async function encodeTask(delayed: Delayed, encoding: TaskEncoding): Promise<Task> {
  const encodedTask = await encodeOrOffload(delayed, encoding);
  return taskFor(encodedTask.delayed, encodedTask.body);
}

/**
 * Returns `delayed` with its full message. Throws the errors of `PayloadStore.get`. Without a payload store, it throws
 * TransientError `PAYLOAD_STORE_MISSING`, so that the task survives until the deployment is fixed.
 */
export async function loadPayload(delayed: Delayed, payloads: PayloadStore | undefined): Promise<Delayed> {
  const { payload, message } = delayed;
  if (payload === undefined) return delayed;
  if (payloads === undefined) {
    throw new TransientError(
      'PAYLOAD_STORE_MISSING',
      `The message is stored in payload ${payload.id}, but no payload store is configured. Set the payloads option.`,
    );
  }
  const fullMessage = checkMessage(decodeMessage(await payloads.get(payload)));
  return { ...delayed, message: { ...fullMessage, attributes: withTrace(fullMessage, message.attributes) } };
}

/** Returns `delayed`, without its trace context if necessary, or undefined if it needs a payload. */
export const withinLimit = (delayed: Delayed, encoding: TaskEncoding): Delayed | undefined =>
  encodeInline(delayed, encoding)?.delayed;

/** Returns the reference that the payload has, or would have, for `owner`. */
export const payloadRefOf = (
  delayed: Delayed,
  owner: string,
  untracedMessage: Message = delayed.message,
): PayloadRef => payloadRef(owner, encodeMessage(untracedMessage));

type EncodedTask = Readonly<{ delayed: Delayed; body: Buffer }>;

function encodeInline(delayed: Delayed, encoding: TaskEncoding): EncodedTask | undefined {
  const { plain = delayed.message } = encoding;
  const unchangedTask = encodeWithinLimit(delayed, encoding);
  if (unchangedTask !== undefined || plain === delayed.message || delayed.payload !== undefined)
    return unchangedTask;
  return encodeWithinLimit({ ...delayed, message: plain }, encoding);
}

async function encodeOrOffload(delayed: Delayed, encoding: TaskEncoding): Promise<EncodedTask> {
  const { payloads, plain = delayed.message, owner = payloadOwnerOf(delayed) } = encoding;
  const inlineTask = encodeInline(delayed, encoding);
  if (inlineTask !== undefined) return inlineTask;
  if (delayed.payload !== undefined) throw tooLargeError(delayed, encoding);
  if (payloads === undefined) throw tooLargeError({ ...delayed, message: plain }, encoding);
  const payload = await payloads.put(owner, encodeMessage(plain), delayed.dueTimeMs);
  const withPayloadRef = { ...delayed, payload };
  const encodedTask = encodeWithinLimit(withPayloadRef, encoding);
  if (encodedTask === undefined) throw tooLargeError(withPayloadRef, encoding);
  return encodedTask;
}

/** Returns undefined if the task would be too large. Oversized data is rejected before encoding. */
function encodeWithinLimit(delayed: Delayed, encoding: TaskEncoding): EncodedTask | undefined {
  const maxBodyBytes = encoding.maxTaskBytes - encoding.queue.overheadBytes;
  if (delayed.payload === undefined && delayed.message.data.length > maxBodyBytes) return undefined;
  const body = encodeDelayed(delayed);
  if (body.length <= maxBodyBytes) return { delayed, body };
  // The error is only for display, so it must never be the reason that a message does not fit.
  const { lastError, ...withoutError } = delayed;
  return lastError && encodeWithinLimit(withoutError, encoding);
}

/** Adds the trace context of the delivery that created the task, if it fits. */
function withTrace(message: Message, taskAttributes: Attributes): Attributes {
  const traceParent = taskAttributes[ATTRIBUTE.traceparent];
  const traceState = taskAttributes[ATTRIBUTE.tracestate];
  if (traceParent === undefined || traceParent === message.attributes[ATTRIBUTE.traceparent])
    return message.attributes;
  const { [ATTRIBUTE.tracestate]: _replaced, ...otherAttributes } = message.attributes;
  const attributes = {
    ...otherAttributes,
    [ATTRIBUTE.traceparent]: traceParent,
    ...(traceState !== undefined && { [ATTRIBUTE.tracestate]: traceState }),
  };
  const hasRoom =
    Object.keys(attributes).length <= LIMITS.attributes &&
    messageBytes({ ...message, attributes }) <= LIMITS.messageBytes;
  return hasRoom ? attributes : message.attributes;
}

function tooLargeError(delayed: Delayed, { queue, maxTaskBytes }: TaskEncoding): PermanentError {
  const bytes = encodeDelayed(delayed).length + queue.overheadBytes;
  return new PermanentError(
    'TASK_TOO_LARGE',
    `The delayed message needs a task of ${bytes} bytes, but the limit is ${maxTaskBytes} bytes. Larger messages need a payload store.`,
  );
}
