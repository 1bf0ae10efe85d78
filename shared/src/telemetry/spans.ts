/**
 * Wraps work in spans through the OpenTelemetry API. The work runs exactly once and its result is returned unchanged,
 * even if the SDK throws.
 */
import {
  type Attributes,
  type Context,
  context as contexts,
  createContextKey,
  isSpanContextValid,
  type Link,
  ProxyTracerProvider,
  ROOT_CONTEXT,
  type Span,
  type SpanContext,
  SpanKind,
  SpanStatusCode,
  trace,
} from '@opentelemetry/api';
import { failureFields, isUnexpected } from '../core/failure-fields.ts';
import { codeOf } from '../core/errors.ts';
import type { Outcome } from '../core/outcome.ts';
import { ATTR, LIBRARY, ignoreSdkErrors } from './instruments.ts';

export type SpanParts = Readonly<{
  name: string;
  kind?: SpanKind;
  attributes?: Attributes;
}>;

const NO_SPAN = trace.wrapSpanContext({ traceId: '0'.repeat(32), spanId: '0'.repeat(16), traceFlags: 0 });

/** The key of `suppressTracing` in `@opentelemetry/core`, which is not a dependency. Keys with one name are equal. */
const SUPPRESS_TRACING_KEY = createContextKey('OpenTelemetry SDK Context Key SUPPRESS_TRACING');
/** Distinguishes the suppression of `untraced` from the user's, which the library's spans respect. */
const UNTRACED_KEY = createContextKey('pubsub-guarantees untraced');

/**
 * Runs work that belongs to no request, such as a sweep. Database clients record no spans in it, because each query
 * would start a trace. A message or job that the work finds is traced as usual.
 */
export function untraced<Value>(work: () => Value): Value {
  if (!isTracing()) return work();
  return contexts.with(
    trace.deleteSpan(contexts.active()).setValue(SUPPRESS_TRACING_KEY, true).setValue(UNTRACED_KEY, true),
    work,
  );
}

/** Returns the active context without the effect of `untraced`. */
function tracedContext(): Context {
  const activeContext = contexts.active();
  return activeContext.getValue(UNTRACED_KEY) === true
    ? activeContext.deleteValue(SUPPRESS_TRACING_KEY).deleteValue(UNTRACED_KEY)
    : activeContext;
}

/** Runs `work` in a span. `getSpanParts` is called only if a tracer is registered, which keeps the untraced path cheap. */
export function inSpan<Value>(
  getSpanParts: () => SpanParts,
  remoteParent: SpanContext | undefined,
  work: (span: Span) => Promise<Value>,
): Promise<Value> {
  if (isTracing()) return runInSpan(getSpanParts, remoteParent, work);
  return work(remoteParent === undefined ? NO_SPAN : trace.wrapSpanContext(remoteParent));
}

/** Starts a span that the caller must end. `within` runs work in the span. */
export function openSpan(
  spanParts: SpanParts,
  remoteParent: SpanContext | undefined,
): Readonly<{ span: Span; within<Value>(work: () => Value): Value }> {
  let span: Span = NO_SPAN;
  ignoreSdkErrors(() => void (span = startSpan(spanParts, remoteParent)));
  const spanContext = trace.setSpan(tracedContext(), span);
  return { span, within: (work) => contexts.with(spanContext, work) };
}

/** Returns true if a tracing SDK is registered. Until then, the API returns a proxy that has no delegate. */
export function isTracing(): boolean {
  try {
    const provider = trace.getTracerProvider();
    return !(provider instanceof ProxyTracerProvider) || provider.getDelegateTracer(LIBRARY) !== undefined;
  } catch {
    return false;
  }
}

async function runInSpan<Value>(
  getSpanParts: () => SpanParts,
  remoteParent: SpanContext | undefined,
  work: (span: Span) => Promise<Value>,
): Promise<Value> {
  let span: Span = NO_SPAN;
  let result: Promise<Value> | undefined;
  // The async wrapper keeps a synchronous throw in `work` from looking like an SDK failure, which would run it twice.
  const runWorkOnce = (): Promise<Value> => (result ??= (async () => work(span))());
  ignoreSdkErrors(() => {
    span = startSpan(getSpanParts(), remoteParent);
    void contexts.with(trace.setSpan(tracedContext(), span), runWorkOnce).catch(() => {});
  });
  try {
    return await runWorkOnce();
  } finally {
    ignoreSdkErrors(() => span.end());
  }
}

/** Records the outcome on the span. An error without a code is recorded with its stack. */
export function setOutcome(span: Span, outcome: Outcome): void {
  ignoreSdkErrors(() => {
    if (!span.isRecording()) return;
    span.setAttributes(outcomeAttributes(outcome));
    if (outcome.kind === 'ack') return;
    setFailure(span, codeOf(outcome.error));
    if (!isUnexpected(outcome.error)) return;
    const { code: name, error: message, stack_trace: stack = '' } = failureFields(outcome.error);
    // The SDK prefers an error's own code as the exception's type.
    const { code = name } = outcome.error as NodeJS.ErrnoException;
    span.recordException({ code, name, message, stack });
  });
}

export function setFailure(span: Span, code: string): void {
  ignoreSdkErrors(() => {
    const type = toErrorType(code);
    span.setAttribute('error.type', type);
    span.setStatus({ code: SpanStatusCode.ERROR, message: type });
  });
}

export function outcomeAttributes(outcome: Outcome): Attributes {
  const reason = outcome.kind === 'ack' ? outcome.reason : errorType(outcome.error);
  return {
    [ATTR.outcome]: outcome.kind === 'deadLetter' ? 'dead_letter' : outcome.kind,
    [ATTR.reason]: reason,
  };
}

/** Accepts an error code or a class name. Any other string may contain message data, so it becomes `_OTHER`. */
const toErrorType = (code: string): string =>
  /^[A-Za-z_][A-Za-z0-9_.-]{0,63}$/.test(code) ? code : '_OTHER';

export const errorType = (error: unknown): string => toErrorType(codeOf(error));

/**
 * The sender's span (`remoteParent`) becomes the parent, and the currently active span becomes a link. A parent keeps a
 * message's whole path in one trace, at the price of traces that last as long as a delay.
 */
function startSpan(
  { name, kind = SpanKind.INTERNAL, attributes = {} }: SpanParts,
  remoteParent: SpanContext | undefined,
): Span {
  const activeContext = tracedContext();
  if (remoteParent === undefined)
    return trace.getTracer(LIBRARY).startSpan(name, { kind, attributes }, activeContext);
  const enclosingSpan = trace.getSpanContext(activeContext);
  const links: Link[] =
    enclosingSpan !== undefined && isSpanContextValid(enclosingSpan) ? [{ context: enclosingSpan }] : [];
  const parentContext = trace.setSpanContext(activeContext ?? ROOT_CONTEXT, remoteParent);
  return trace.getTracer(LIBRARY).startSpan(name, { kind, attributes, links }, parentContext);
}
