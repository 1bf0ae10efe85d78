/**
 * Adds spans, metrics and trace IDs for the log around a delivery, each middleware, a held message and a publish. These
 * wrappers never change a result.
 */
import { isSpanContextValid, type Span, type SpanContext, SpanKind } from '@opentelemetry/api';
import type { Clock } from '../core/clock.ts';
import { faultOf } from '../core/errors.ts';
import type { Handler } from '../core/handler.ts';
import { type Log, withFields } from '../core/log.ts';
import type { Message, OutgoingMessage } from '../core/message.ts';
import { isOutcome, type Outcome, outcomeOf } from '../core/outcome.ts';
import { ATTR, type Capability, count, isMeasured, record } from './instruments.ts';
import { errorType, inSpan, isTracing, outcomeAttributes, setOutcome, type SpanParts } from './spans.ts';
import { withTraceContext, remoteContext } from './trace-context.ts';

const SYSTEM_ATTRIBUTES = { 'messaging.system': 'gcp_pubsub' };

export type DeliveryParts = Readonly<{ consumer: string; source: string; clock: Clock; log: Log }>;

/** Observes a whole delivery. `work` receives a log that adds the trace ID to each line. */
export function observeDelivery(
  message: Message,
  { consumer, source, clock, log }: DeliveryParts,
  work: (log: Log) => Promise<Outcome>,
): Promise<Outcome> {
  const remoteParent = remoteContext(message.attributes);
  if (!isObserved()) return work(remoteParent === undefined ? log : withTraceFields(remoteParent, log));
  const operationAttributes = () => ({
    ...SYSTEM_ATTRIBUTES,
    'messaging.operation.name': 'process',
    'messaging.destination.subscription.name': shortName(source),
  });
  const spanParts = (): SpanParts => ({
    name: `process ${shortName(source)}`,
    kind: SpanKind.CONSUMER,
    attributes: {
      ...operationAttributes(),
      'messaging.operation.type': 'process',
      'messaging.message.id': message.id,
      'messaging.message.body.size': message.data.length,
      ...(message.deliveryAttempt !== undefined && {
        'messaging.gcp_pubsub.message.delivery_attempt': message.deliveryAttempt,
      }),
      [ATTR.consumer]: consumer,
    },
  });
  return inSpan(spanParts, remoteParent, async (span) => {
    const startMs = clock.monotonic();
    const outcome = await work(withTraceFields(contextOf(span), log));
    if (isMeasured()) {
      const errorAttributes = outcome.kind === 'ack' ? {} : { 'error.type': errorType(outcome.error) };
      record('process', clock.monotonic() - startMs, { ...operationAttributes(), ...errorAttributes });
    }
    recordOutcome(span, 'delivery', consumer, outcome);
    recordFault(consumer, outcome);
    return outcome;
  });
}

/** Wraps one middleware in a span and counts its outcomes. */
export function observeStage(
  capability: Exclude<Capability, 'delivery' | 'republish'>,
  handler: Handler,
): Handler {
  const name = capability.replace('_', ' ');
  const observedHandler: Handler = (message, context) =>
    inSpan(
      () => ({ name, attributes: { [ATTR.consumer]: context.consumer } }),
      undefined,
      async (span) => {
        try {
          const outcome = await handler(message, context);
          // A middleware may pass on a missing outcome, which the receiver reports.
          if (isOutcome(outcome)) recordOutcome(span, capability, context.consumer, outcome);
          return outcome;
        } catch (error) {
          recordOutcome(span, capability, context.consumer, outcomeOf(error));
          throw error;
        }
      },
    );
  return (message, context) => (isObserved() ? observedHandler : handler)(message, context);
}

/** A held message runs during another message's delivery. It continues its own trace and links to that delivery. */
export function observeHeld(message: Message, work: () => Promise<Outcome>): Promise<Outcome> {
  const attributes = { ...SYSTEM_ATTRIBUTES, 'messaging.message.id': message.id };
  const spanParts = (): SpanParts => ({ name: 'process held', kind: SpanKind.CONSUMER, attributes });
  return inSpan(spanParts, remoteContext(message.attributes), async (span) => {
    const outcome = await work();
    setOutcome(span, outcome);
    return outcome;
  });
}

/** Observes a republisher task. The span continues the delayed message's trace. */
export function observeRepublish(
  message: Message,
  log: Log,
  work: (log: Log) => Promise<Outcome>,
): Promise<Outcome> {
  const spanParts = (): SpanParts => ({
    name: 'republish',
    kind: SpanKind.CONSUMER,
    attributes: SYSTEM_ATTRIBUTES,
  });
  return inSpan(spanParts, remoteContext(message.attributes), async (span) => {
    const outcome = await work(withTraceFields(contextOf(span), log));
    recordOutcome(span, 'republish', 'republisher', outcome);
    recordFault('republisher', outcome);
    return outcome;
  });
}

/** Observes a publish and adds the trace context to the attributes. `receivedMessage` is the message that caused it. */
export function observePublish(
  outgoingMessage: OutgoingMessage,
  receivedMessage: Message,
  maxBytes: number,
  publish: (outgoing: OutgoingMessage) => Promise<string>,
): Promise<string> {
  const spanParts = (): SpanParts => ({
    name: `send ${shortName(outgoingMessage.topic)}`,
    kind: SpanKind.PRODUCER,
    attributes: {
      ...SYSTEM_ATTRIBUTES,
      'messaging.operation.name': 'send',
      'messaging.operation.type': 'send',
      'messaging.destination.name': shortName(outgoingMessage.topic),
    },
  });
  return inSpan(spanParts, undefined, async () =>
    publish(withTraceContext(outgoingMessage, receivedMessage.attributes, maxBytes)),
  );
}

function recordOutcome(span: Span, capability: Capability, consumer: string, outcome: Outcome): void {
  setOutcome(span, outcome);
  if (!isMeasured()) return;
  const attributes = { [ATTR.consumer]: consumer, [ATTR.capability]: capability };
  count('outcomes', { ...attributes, ...outcomeAttributes(outcome) });
}

/** Called only for a whole delivery or task, so that a failure counts once however many middleware it passes. */
function recordFault(consumer: string, outcome: Outcome): void {
  if (outcome.kind === 'ack') return;
  const fault = faultOf(outcome.error);
  if (fault === 'message' || fault === 'process') return;
  count('faults', {
    [ATTR.consumer]: consumer,
    [ATTR.fault]: fault,
    [ATTR.reason]: errorType(outcome.error),
  });
}

/** Returns true if any SDK is registered. Without one, the wrappers call the work directly. */
const isObserved = (): boolean => isTracing() || isMeasured();

export function withTraceFields(context: SpanContext, log: Log): Log {
  const { traceId, spanId, traceFlags } = context;
  if (!isSpanContextValid(context)) return log;
  return withFields(log, { traceId, spanId, traceSampled: (traceFlags & 1) === 1 });
}

export function contextOf(span: Span): SpanContext {
  try {
    return span.spanContext();
  } catch {
    return { traceId: '', spanId: '', traceFlags: 0 };
  }
}

const shortName = (name: string): string => name.slice(name.lastIndexOf('/') + 1);
