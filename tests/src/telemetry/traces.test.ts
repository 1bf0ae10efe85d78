import assert from 'node:assert/strict';
import { after, afterEach, beforeEach, test } from 'node:test';
import { context, ROOT_CONTEXT, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api';
import type { ReadableSpan } from '@opentelemetry/sdk-trace-base';
import { deadLettering } from '#shared/dead-letter/dead-lettering.ts';
import { dedup } from '#shared/dedup/dedup.ts';
import { memoryClaims } from '#shared/dedup/memory.ts';
import { delay } from '#shared/delay/delay.ts';
import { memoryTasks } from '#shared/tasks/memory.ts';
import { republish } from '#shared/delay/republish.ts';
import { compose } from '#shared/core/compose.ts';
import type { Handler } from '#shared/core/handler.ts';
import { jsonLog, silent } from '#shared/core/log.ts';
import { orderedDelivery } from '#shared/order/in-order.ts';
import { memoryStreams } from '#shared/order/memory.ts';
import { ack } from '#shared/core/outcome.ts';
import { forward } from '#shared/publish/forward.ts';
import { publishing } from '#shared/publish/publishing.ts';
import { httpEndpoint } from '#shared/receive/http-endpoint.ts';
import { memoryPublisher, virtualClock } from '#shared/testing/index.ts';
import { registerSdk, type Sdk } from './sdk.ts';

const TRACE = 'a'.repeat(32);
const SPAN = 'b'.repeat(16);
const PARENT = `00-${TRACE}-${SPAN}-01`;
const TOPIC = 'projects/p/topics/out';

let sdk: Sdk;
beforeEach(() => {
  sdk = registerSdk();
});
afterEach(() => sdk.close());
after(() => sdk.close());

const push = (attributes: Record<string, string>, id = '42') => ({
  method: 'POST',
  headers: { 'content-type': 'application/json' },
  rawBody: Buffer.from(
    JSON.stringify({
      message: { messageId: id, data: 'aGVsbG8=', attributes, publishTime: '2030-01-01T00:00:00Z' },
      subscription: 'projects/p/subscriptions/orders',
      deliveryAttempt: 3,
    }),
  ),
});

function setUp(make: (parts: ReturnType<typeof ports>) => Handler) {
  const parts = ports();
  const lines: Record<string, unknown>[] = [];
  const log = jsonLog((line) => lines.push(JSON.parse(line) as Record<string, unknown>), { projectId: 'p' });
  const endpoint = httpEndpoint(make(parts), {
    consumer: 'c',
    clock: parts.clock,
    log,
    handlerTimeout: '60s',
  });
  return { ...parts, endpoint, lines };
}
function ports() {
  const clock = virtualClock();
  return {
    clock,
    publisher: memoryPublisher(),
    claims: memoryClaims({ clock }),
    tasks: memoryTasks({ clock }),
  };
}
const named = (name: string): ReadableSpan => {
  const found = sdk.spans().filter((span) => span.name === name);
  assert.equal(
    found.length,
    1,
    `one span ${name} among ${sdk
      .spans()
      .map((span) => span.name)
      .join(', ')}`,
  );
  return found[0]!;
};
const parentOf = (span: ReadableSpan): string | undefined => span.parentSpanContext?.spanId;
const idOf = (span: ReadableSpan): string => span.spanContext().spanId;

test("a push continues the publisher's trace through delivery, dedup and the forwarded message", async () => {
  const { endpoint, publisher } = setUp(({ publisher, claims, clock }) =>
    compose(forward(TOPIC), [
      deadLettering(publisher, 'dead'),
      dedup(claims, { clock }),
      publishing(publisher),
    ]),
  );
  const { status } = await endpoint(push({ traceparent: PARENT, tracestate: 'v=1', tenant: 'x' }));
  assert.equal(status, 204);
  const [delivery, once, send] = [named('process orders'), named('once'), named('send out')];
  assert.deepEqual([parentOf(delivery), parentOf(once), parentOf(send)], [SPAN, idOf(delivery), idOf(once)]);
  assert.deepEqual(
    [delivery.kind, once.kind, send.kind],
    [SpanKind.CONSUMER, SpanKind.INTERNAL, SpanKind.PRODUCER],
  );
  const { attributes } = publisher.published[0]!;
  assert.equal(attributes['traceparent'], `00-${TRACE}-${idOf(send)}-01`);
  assert.deepEqual([attributes['tracestate'], attributes['tenant']], ['v=1', 'x']);
  assert.deepEqual(delivery.attributes, {
    'messaging.system': 'gcp_pubsub',
    'messaging.operation.name': 'process',
    'messaging.operation.type': 'process',
    'messaging.destination.subscription.name': 'orders',
    'messaging.message.id': '42',
    'messaging.message.body.size': 5,
    'messaging.gcp_pubsub.message.delivery_attempt': 3,
    'pubsub_guarantees.consumer': 'c',
    'pubsub_guarantees.outcome': 'ack',
    'pubsub_guarantees.reason': 'handled',
  });
});

test('googclient_traceparent is used as the parent span and is not forwarded', async () => {
  const { endpoint, publisher } = setUp(({ publisher }) => compose(forward(TOPIC), [publishing(publisher)]));
  await endpoint(push({ googclient_traceparent: PARENT }));
  const { attributes } = publisher.published[0]!;
  assert.deepEqual(
    Object.keys(attributes).filter((name) => name.startsWith('goog')),
    [],
  );
  assert.equal(attributes['traceparent'], `00-${TRACE}-${idOf(named('send out'))}-01`);
});

test('a delivery without trace context starts a new trace', async () => {
  const { endpoint } = setUp(() => async () => ack());
  await endpoint(push({}));
  assert.equal(parentOf(named('process orders')), undefined);
});

test("a delivery with trace context links to the request's active span", async () => {
  const { endpoint } = setUp(() => async () => ack());
  const around = { traceId: '1'.repeat(32), spanId: '2'.repeat(16), traceFlags: 1 };
  await context.with(trace.setSpanContext(ROOT_CONTEXT, around), () =>
    endpoint(push({ traceparent: PARENT }, '43')),
  );
  const span = sdk.spans().at(-1)!;
  assert.deepEqual([parentOf(span), span.links.map((link) => link.context.spanId)], [SPAN, [around.spanId]]);
});

test('a delayed message keeps its trace through the task, the republisher and the publish', async () => {
  const { endpoint, publisher, tasks, clock } = setUp(({ tasks, clock }) =>
    compose(async () => ack(), [delay(tasks, { clock, topic: TOPIC })]),
  );
  await endpoint(push({ delay: '60', traceparent: PARENT }));
  const later = named('later');
  const answer = republish(
    { publisher, queue: tasks, deadLetters: deadLettering(publisher, 'dead') },
    { allowedTopics: [TOPIC], clock, log: silent },
  );
  await clock.advance(60_000);
  assert.equal((await answer({ body: tasks.created[0]!.body })).status, 204);
  const [republished, send] = [named('republish'), named('send out')];
  assert.deepEqual([parentOf(republished), parentOf(send)], [idOf(later), idOf(republished)]);
  assert.equal(publisher.published[0]!.attributes['traceparent'], `00-${TRACE}-${idOf(send)}-01`);
});

test('the trace context is omitted if it would make a task too large', async () => {
  const { endpoint, tasks } = setUp(({ tasks, clock }) =>
    compose(async () => ack(), [delay(tasks, { clock, topic: TOPIC, maxTaskBytes: 1_000 })]),
  );
  const sizes: number[] = [];
  for (let padding = 500; padding < 700; padding += 5) {
    await endpoint(push({ delay: '60', padding: 'x'.repeat(padding) }, String(padding)));
    const task = tasks.created.at(-1)!;
    sizes.push(task.body.length);
    const carriesTrace = Buffer.from(task.body).includes('traceparent');
    if (!carriesTrace) return assert.ok(task.body.length > 800, 'left out only where there is no room');
  }
  assert.fail(`never left out: ${sizes.join(' ')}`);
});

test('P14: a held message continues its own trace and links to the delivery that runs it', async () => {
  const { endpoint, publisher } = setUp(({ publisher, clock }) =>
    compose(compose(forward(TOPIC), [publishing(publisher)]), [
      orderedDelivery(memoryStreams({ clock }), { clock }).middleware,
    ]),
  );
  const second = 'e'.repeat(32);
  const keyed = { sequenceKey: 'k' };
  await endpoint(push({ ...keyed, sequence: '2', traceparent: `00-${second}-${SPAN}-01` }, '2'));
  await endpoint(push({ ...keyed, sequence: '1', traceparent: PARENT }, '1'));
  const traces = publisher.published.map(({ attributes }) => [
    attributes['sequence'],
    attributes['traceparent']?.slice(3, 35),
  ]);
  assert.deepEqual(traces, [
    ['1', TRACE],
    ['2', second],
  ]);
  const held = named('process held');
  assert.equal(held.spanContext().traceId, second);
  assert.deepEqual(
    held.links.map(({ context }) => context.traceId),
    [TRACE],
  );
});

test('log lines include their trace, and an unexpected failure also logs its stack trace', async () => {
  const { endpoint, lines } = setUp(() => async (_message, { log }) => {
    log.info('at work', { step: 1 });
    throw new TypeError('oops');
  });
  await endpoint(push({ traceparent: PARENT }));
  const span = named('process orders');
  const correlation = {
    'logging.googleapis.com/trace': `projects/p/traces/${TRACE}`,
    'logging.googleapis.com/spanId': idOf(span),
    'logging.googleapis.com/trace_sampled': true,
  };
  assert.deepEqual(lines[0], { severity: 'INFO', message: 'at work', step: 1, ...correlation });
  const { stack_trace: stack, ...line } = lines[1]!;
  assert.match(String(stack), /^TypeError: oops\n {4}at /);
  assert.deepEqual(line, {
    severity: 'ERROR',
    message: 'The delivery failed, and the message will be redelivered.',
    messageId: '42',
    outcome: 'retry',
    code: 'TypeError',
    error: 'oops',
    attempt: 3,
    ...correlation,
  });
  assert.equal(span.status.code, SpanStatusCode.ERROR);
  assert.deepEqual([span.attributes['error.type'], span.events[0]?.name], ['TypeError', 'exception']);
});
