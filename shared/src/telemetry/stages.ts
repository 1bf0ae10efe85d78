/**
 * Adds spans, metrics and trace IDs for the log around a delivery, each middleware, a held message and a publish. These
 * wrappers never change a result.
 */
import { isSpanContextValid, type Span, type SpanContext, SpanKind } from '@opentelemetry/api';
import type { Clock } from '../core/clock.ts';
import { countsAsAttempt, faultOf } from '../core/errors.ts';
import type { Context, Handler } from '../core/handler.ts';
import type { ListedMessage } from '../core/list-handler.ts';
import { type Log, withFields } from '../core/log.ts';
import type { Message, OutgoingMessage } from '../core/message.ts';
import { isOutcome, type Outcome, outcomeOf } from '../core/outcome.ts';
import { ATTR, type Capability, count, ignoreSdkErrors, isMeasured, record } from './instruments.ts';
import {
  errorType,
  inSpan,
  isTracing,
  openSpan,
  outcomeAttributes,
  setOutcome,
  type SpanParts,
} from './spans.ts';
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

type StageCapability = Exclude<Capability, 'delivery' | 'republish'>;

/** The span of one message. Its outcome is also counted if it has a `capability`. */
type MessageSpan = Readonly<{
  parts: SpanParts;
  remoteParent?: SpanContext | undefined;
  capability?: StageCapability;
}>;

export const stageSpan = (capability: StageCapability, { consumer }: Context): MessageSpan => ({
  parts: { name: capability.replace('_', ' '), attributes: { [ATTR.consumer]: consumer } },
  capability,
});

/** A held message runs during another message's delivery. It continues its own trace and links to that delivery. */
export const heldSpan = ({ id, attributes }: Message): MessageSpan => ({
  parts: {
    name: 'process held',
    kind: SpanKind.CONSUMER,
    attributes: { ...SYSTEM_ATTRIBUTES, 'messaging.message.id': id },
  },
  remoteParent: remoteContext(attributes),
});

export const publishSpan = ({ topic }: OutgoingMessage): MessageSpan => ({
  parts: {
    name: `send ${shortName(topic)}`,
    kind: SpanKind.PRODUCER,
    attributes: {
      ...SYSTEM_ATTRIBUTES,
      'messaging.operation.name': 'send',
      'messaging.operation.type': 'send',
      'messaging.destination.name': shortName(topic),
    },
  },
});

/** Gives the messages of a list their own spans, each in its own trace, while `handler` runs. */
export async function observeList<Listed extends ListedMessage>(
  list: readonly Listed[],
  spanOf: (listed: Listed) => MessageSpan | undefined,
  handler: (list: readonly Listed[]) => Promise<readonly Outcome[]>,
): Promise<readonly Outcome[]> {
  if (!isObserved()) return handler(list);
  const spans = list.map((listed) => {
    const messageSpan = spanOf(listed);
    if (messageSpan === undefined) return undefined;
    const { parts, remoteParent, capability } = messageSpan;
    return {
      ...listed.within(() => openSpan(parts, remoteParent)),
      capability,
      consumer: listed.context.consumer,
    };
  });
  try {
    const outcomes = await handler(
      list.map((listed, index) => ({ ...listed, within: spans[index]?.within ?? listed.within })),
    );
    for (const [index, outcome] of outcomes.entries()) {
      const opened = spans[index];
      if (opened?.capability) recordOutcome(opened.span, opened.capability, opened.consumer, outcome);
      else if (opened) setOutcome(opened.span, outcome);
    }
    return outcomes;
  } finally {
    for (const opened of spans) ignoreSdkErrors(() => opened?.span.end());
  }
}

/** Wraps one middleware in a span and counts its outcomes. */
export function observeStage(capability: StageCapability, handler: Handler): Handler {
  const observedHandler: Handler = (message, context) =>
    inSpan(
      () => stageSpan(capability, context).parts,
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

export function observeHeld(message: Message, work: () => Promise<Outcome>): Promise<Outcome> {
  const { parts, remoteParent } = heldSpan(message);
  return inSpan(
    () => parts,
    remoteParent,
    async (span) => {
      const outcome = await work();
      setOutcome(span, outcome);
      return outcome;
    },
  );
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
  return inSpan(
    () => publishSpan(outgoingMessage).parts,
    undefined,
    async () => publish(withTraceContext(outgoingMessage, receivedMessage.attributes, maxBytes)),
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
  if (countsAsAttempt(outcome.error) || fault === 'process') return;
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
