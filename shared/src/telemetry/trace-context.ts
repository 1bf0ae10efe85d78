/**
 * Reads trace context from incoming message attributes and writes it to outgoing ones.
 *
 * Google's clients write `googclient_traceparent`, but that prefix is reserved, so it cannot be forwarded. The library
 * writes the W3C Trace Context attributes instead. It ignores the process's propagator, which could add baggage of any
 * size. Trace context is omitted if it would push a message over a limit.
 */
import { createTraceState, isSpanContextValid, type SpanContext, trace } from '@opentelemetry/api';
import { ATTRIBUTE } from '../core/attributes.ts';
import { type Attributes, byteLength, fitsLimits, LIMITS, type OutgoingMessage } from '../core/message.ts';

/**
 * Set by the Google client that published the message: `modernAttributeName` in
 * https://github.com/googleapis/nodejs-pubsub
 */
const GOOGLE_TRACEPARENT_ATTRIBUTE = 'googclient_traceparent';

/** https://www.w3.org/TR/trace-context/#traceparent-header; a later version may have more fields at the end. */
const TRACEPARENT = /^(?!ff)([0-9a-f]{2})-([0-9a-f]{32})-([0-9a-f]{16})-([0-9a-f]{2})(-.*)?$/;

/** Returns the span that published the message. An invalid trace context is ignored, so it never fails a message. */
export function remoteContext(attributes: Attributes): SpanContext | undefined {
  const googleContext = parse(attributes[GOOGLE_TRACEPARENT_ATTRIBUTE]);
  if (googleContext !== undefined) return googleContext;
  const context = parse(attributes[ATTRIBUTE.traceparent]);
  const state = attributes[ATTRIBUTE.tracestate];
  if (context === undefined || state === undefined || state === '') return context;
  return { ...context, traceState: createTraceState(state) };
}

/**
 * Returns `outgoing` with the active span as its trace context. If no span is active, the context of `received` is
 * used. The message is returned unchanged if its author set a trace context, or if it has no room for one.
 */
export function withTraceContext(
  outgoing: OutgoingMessage,
  received: Attributes = {},
  maxBytes: number = LIMITS.messageBytes,
): OutgoingMessage {
  const existingTraceparent = outgoing.attributes[ATTRIBUTE.traceparent];
  const isSetByAuthor =
    existingTraceparent !== undefined && existingTraceparent !== received[ATTRIBUTE.traceparent];
  if (isSetByAuthor) return outgoing;
  const active = activeContext();
  if (active === undefined && existingTraceparent !== undefined) return outgoing;
  const context = active ?? remoteContext(received);
  if (context === undefined) return outgoing;
  const { [ATTRIBUTE.tracestate]: _replaced, ...others } = outgoing.attributes;
  const withoutState = { ...others, [ATTRIBUTE.traceparent]: format(context) };
  const state = context.traceState?.serialize() ?? '';
  const isStateKept = state !== '' && byteLength(state) <= LIMITS.attributeValueBytes;
  const candidates = [
    ...(isStateKept ? [{ ...withoutState, [ATTRIBUTE.tracestate]: state }] : []),
    withoutState,
  ];
  const messageWithinLimits = candidates
    .map((attributes) => ({ ...outgoing, attributes }))
    .find((candidate) => fitsLimits(candidate, maxBytes));
  return messageWithinLimits ?? outgoing;
}

/**
 * Later hops treat a publisher's trace context as the publisher's own attributes. It must therefore leave room for
 * everything that they add: an identity, a sequence number, a schema, retry counts and a dead letter's error.
 */
const RESERVED_CAPACITY = { attributes: 20, bytes: 8_192 };

/**
 * Adds the active span to a valid message that is about to be published or stored. The message is returned unchanged if
 * it has a trace context already, or if it is close to a limit.
 */
export function withActiveTrace(message: OutgoingMessage, maxBytes: number): OutgoingMessage {
  if (message.attributes[ATTRIBUTE.tracestate] !== undefined) return message;
  const traced = withTraceContext(message, {}, maxBytes - RESERVED_CAPACITY.bytes);
  if (traced === message) return message;
  return Object.keys(traced.attributes).length > LIMITS.attributes - RESERVED_CAPACITY.attributes
    ? message
    : traced;
}

/** Returns the active span as a `traceparent` string, for storing in a record such as a job. */
export function activeTraceparent(): string | undefined {
  const context = activeContext();
  return context && format(context);
}

function activeContext(): SpanContext | undefined {
  try {
    const context = trace.getActiveSpan()?.spanContext();
    return context !== undefined && isSpanContextValid(context) ? context : undefined;
  } catch {
    return undefined;
  }
}

function parse(value: string | undefined): SpanContext | undefined {
  const match = value === undefined ? null : TRACEPARENT.exec(value);
  if (match === null) return undefined;
  const [, version, traceId = '', spanId = '', flags = '00', rest] = match;
  if (version === '00' && rest !== undefined) return undefined;
  // Only the first bit is defined (sampled).
  const context = { traceId, spanId, traceFlags: Number.parseInt(flags, 16) & 1, isRemote: true };
  return isSpanContextValid(context) ? context : undefined;
}

const format = ({ traceId, spanId, traceFlags }: SpanContext): string =>
  `00-${traceId}-${spanId}-${(traceFlags & 1) === 1 ? '01' : '00'}`;
