import assert from 'node:assert/strict';
import test from 'node:test';
import { sleep } from '../core/clock.ts';
import { PermanentError } from '../core/errors.ts';
import type { Context, Handler } from '../core/handler.ts';
import { type Log, silent } from '../core/log.ts';
import type { Message } from '../core/message.ts';
import { ack, type Outcome } from '../core/outcome.ts';
import { virtualClock } from '../testing/index.ts';
import { deliver, type DeliverOptions } from './deliver.ts';

const message: Message = {
  id: '42',
  data: Buffer.alloc(0),
  attributes: {},
  publishTime: new Date(0),
  subscription: 'projects/p/subscriptions/s',
};
const clock = virtualClock();
const options: DeliverOptions = { consumer: 'c', clock, log: silent, handlerTimeout: '10s' };
const codeOf = (outcome: Outcome): unknown =>
  outcome.kind !== 'ack' && (outcome.error as { code?: string }).code;

test("deliver passes the context to the handler and returns the handler's outcome", async () => {
  let seen: Context | undefined;
  const handler: Handler = async (_, context) => {
    seen = context;
    return ack('duplicate');
  };
  assert.deepEqual(await deliver(handler, message, options), { kind: 'ack', reason: 'duplicate' });
  assert.equal(seen?.consumer, 'c');
  assert.equal(seen.source, 'projects/p/subscriptions/s');
  assert.equal(seen.now(), clock.now());
  assert.equal(seen.deadline, clock.monotonic() + 10_000);
  assert.equal(seen.signal.aborted, false);
  assert.equal(clock.pending(), 0, 'a timer was left');
});

test('deliver does not call the handler if the stop signal is already aborted', async () => {
  const stop = new AbortController();
  stop.abort();
  let runs = 0;
  const handler: Handler = async () => {
    runs += 1;
    return ack();
  };
  const outcome = await deliver(handler, message, { ...options, stop: stop.signal });
  assert.deepEqual([codeOf(outcome), runs], ['DELIVERY_STOPPED', 0]);
  assert.equal(clock.pending(), 0, 'a timer was left');
});

test("the source option overrides the message's subscription", async () => {
  const handler: Handler = async (_, { source }) => Promise.reject(new PermanentError('SEEN', source));
  const outcome = await deliver(handler, message, { ...options, source: 'mine' });
  assert.equal(outcome.kind === 'deadLetter' && (outcome.error as Error).message, 'mine');
});

test("B08: deliver returns a SOURCE_UNKNOWN retry if the message's subscription is unknown", async () => {
  const { subscription, ...rest } = message;
  assert.ok(subscription);
  const outcome = await deliver(async () => ack(), rest, options);
  assert.equal(outcome.kind, 'retry');
  assert.equal(codeOf(outcome), 'SOURCE_UNKNOWN');
});

test('deliver converts an error thrown by the handler to an outcome', async () => {
  const permanent = await deliver(
    async () => Promise.reject(new PermanentError('NO', 'no')),
    message,
    options,
  );
  assert.equal(permanent.kind, 'deadLetter');
  const sync = await deliver(
    () => {
      throw new Error('sync');
    },
    message,
    options,
  );
  assert.equal(sync.kind, 'retry');
});

test('B53: deliver times out a handler that ignores its signal, and only logs the late outcome', async () => {
  const lines: string[] = [];
  const log: Log = { ...silent, warn: (text, fields) => lines.push(`${text} ${JSON.stringify(fields)}`) };
  let signal: AbortSignal | undefined;
  const slow: Handler = async (_, context) => {
    signal = context.signal;
    await sleep(clock, 15_000);
    return ack();
  };
  const start = clock.monotonic();
  const outcome = await clock.until(deliver(slow, message, { ...options, log }));
  assert.equal(clock.monotonic() - start, 10_000);
  assert.equal(codeOf(outcome), 'HANDLER_TIMEOUT');
  assert.equal(signal?.aborted, true);
  assert.deepEqual(lines, []);
  await clock.advance(5_000);
  assert.equal(lines.length, 1);
  assert.match(lines[0] ?? '', /after its deadline.*"messageId":"42".*"outcome":"ack"/);
});

test('a handler that throws when its signal aborts ends with HANDLER_TIMEOUT', async () => {
  const heeds: Handler = async (_, { signal }) => {
    await sleep(clock, 3_600_000, signal);
    throw signal.reason;
  };
  const outcome = await clock.until(deliver(heeds, message, options));
  assert.equal(codeOf(outcome), 'HANDLER_TIMEOUT');
  await clock.advance(0);
  assert.equal(clock.pending(), 0);
});

test('the stop signal ends a running delivery immediately and cancels its timer', async () => {
  const stop = new AbortController();
  let signal: AbortSignal | undefined;
  const handler: Handler = (_, context) => {
    signal = context.signal;
    return new Promise(() => {});
  };
  const delivery = deliver(handler, message, { ...options, stop: stop.signal });
  stop.abort();
  assert.equal(codeOf(await delivery), 'DELIVERY_STOPPED');
  assert.equal(signal?.aborted, true);
  assert.equal(clock.pending(), 0);
});

test('an ack that still has unpublished messages becomes a retry with NOT_PUBLISHED', async () => {
  const left = { topic: 't', data: Buffer.from('x'), attributes: {} };
  const outcome = await deliver(async () => ack('handled', [left]), message, options);
  assert.equal(outcome.kind, 'retry');
  assert.equal(codeOf(outcome), 'NOT_PUBLISHED');
});

test('deliver only logs a warning if a timed-out handler throws a value that cannot be stringified', async () => {
  const warnings: string[] = [];
  const log: Log = { ...silent, warn: (text, fields) => warnings.push(`${text} ${fields?.['error']}`) };
  const own = virtualClock();
  let fail = (_error: unknown): void => {};
  const handler: Handler = async () => new Promise((_resolve, reject) => (fail = reject));
  const delivered = deliver(handler, message, { ...options, clock: own, log });
  await own.advance(10_000);
  assert.equal(codeOf(await delivered), 'HANDLER_TIMEOUT');
  fail(Object.create(null));
  await new Promise((resolve) => setImmediate(resolve));
  assert.deepEqual(warnings, ['A handler finished after its deadline, so its outcome is ignored. an object']);
});
