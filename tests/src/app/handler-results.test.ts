/** The effect of a handler's result on its message, on each route and on virtual time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PermanentError, TransientError } from '#shared/core/errors.ts';
import { ack, deadLetter, retry } from '#shared/core/outcome.ts';
import { complete } from '#shared/jobs/outcome.ts';
import { done, refused } from '#shared/sagas/participant.ts';
import { deploy } from '../backlog/deployment.ts';

const MINUTE_MS = 60_000;
const failure = () => new Error('The supplier is down.');
const response = (status: number) => new Response(null, { status });
const asking = (retryAfterMs: number) => Promise.reject(new TransientError('BUSY', 'busy', { retryAfterMs }));

const PUSH = { isPushed: true, entry: { once: true } };
const PUSH_WITH_LATER = { isPushed: true, entry: { later: true, once: true } };
const STREAM = {
  isPushed: true,
  entry: { inOrder: true },
  options: { onPoison: 'skip' },
  attributes: { sequenceKey: 'a', sequence: '1' },
};
const BATCH = { options: { batch: { maxMessages: 1, maxWait: '1s' } } };
const ROUTES = {
  pull: {},
  'push with later': PUSH_WITH_LATER,
  'a pushed stream': STREAM,
  'the inbox': { entry: { inbox: true } },
  'a batch': BATCH,
};

/** Sends one message. Its first run calls `respond`, and later runs succeed. */
async function run(respond, { attributes = {}, minutes = 3, ...route } = {}) {
  const startsMs = [];
  const lines = [];
  const write = (text, fields) => void lines.push(`${text} ${fields?.code} ${fields?.error}`);
  const { clock, publish, seen } = deploy({
    entry: {},
    isPushed: false,
    ...route,
    log: { info() {}, error: write, warn: write },
    handler: () => (input) => (startsMs.push(clock.now()) === 1 ? respond(input, clock) : undefined),
  });
  publish('a', attributes);
  await clock.advance(minutes * MINUTE_MS);
  const counts = { runs: startsMs.length, deadLetters: seen.deadLetters };
  return { counts, waitMs: startsMs[1] - startsMs[0], log: lines.join('\n') };
}

const DONE = { runs: 1, deadLetters: 0 };
const RETRIED = { runs: 2, deadLetters: 0 };
const DEAD = { runs: 1, deadLetters: 1 };

for (const [name, route] of Object.entries(ROUTES)) {
  test(`with ${name}, a returned failure is retried`, async () => {
    for (const respond of [
      failure,
      () => response(401),
      () => response(404),
      () => response(503),
      () => [response(503), failure()],
      () => retry,
      () => retry(failure(), `${NaN}s`),
      () => asking(NaN),
    ])
      assert.deepEqual((await run(respond, route)).counts, RETRIED, String(respond));
  });

  test(`with ${name}, a changed or thrown retry keeps its delay`, async () => {
    for (const respond of [
      () => ({ ...retry(failure(), '2m'), note: 'later' }),
      () => ({ kind: 'retry', after: '2m' }),
      () => Promise.reject(retry(failure(), '2m')),
    ]) {
      const { counts, waitMs } = await run(respond, { ...route, minutes: 5 });
      assert.deepEqual([counts, waitMs >= 2 * MINUTE_MS], [RETRIED, true], String(respond));
    }
  });

  test(`with ${name}, a result that cannot be applied is one dead letter that names the remedy`, async () => {
    for (const [respond, text] of [
      [() => ['sent', failure()], /list.*Throw to retry.*supplier is down/],
      [() => [[ack(), deadLetter('no')]], /list/],
      [() => [response(204), response(503)], /list/],
      [() => Promise.allSettled([Promise.resolve(), Promise.reject(failure())]), /list/],
      [() => deadLetter, /without calling it/],
      [() => Promise.reject(deadLetter(failure())), /supplier is down/],
      [() => complete({ enqueue: [{ role: 'a', kind: 'a', payload: 1 }] }), /enqueue them in the handler/],
      [() => refused('LIMIT'), /refused\(\).*Throw/],
      [() => Promise.reject(refused('LIMIT')), /Return it instead/],
      [() => retry(failure(), 3_600), /seconds or milliseconds.*'30s'.*supplier is down/],
      [() => retry(failure(), 'one hour'), /not a duration.*'30s'/],
      [() => retry('1h'), /in place of its error/],
      [() => retry(failure(), `${Date.UTC(2030, 0)}ms`), /over ten years/],
      [() => asking(Date.UTC(2030, 0)), /over ten years/],
    ]) {
      const { counts, log } = await run(respond, route);
      assert.deepEqual(counts, DEAD, String(respond));
      assert.match(log, text);
    }
  });

  test(`with ${name}, an ordinary value is a success`, async () => {
    const cycle = [];
    cycle.push(cycle);
    for (const value of [
      false,
      response(303),
      done(),
      { id: 7, kind: 'retry', error: 'card_declined' },
      { id: 7, status: 503, statusCode: 503 },
      [ack(), { id: 8, kind: 'deadLetter', error: null }, { status: 'rejected', reason: 'fraud' }],
      cycle,
      Object.defineProperty({}, 'kind', { get: failureGetter }),
    ]) {
      const { counts, log } = await run(() => value, route);
      assert.deepEqual([counts, log], [DONE, '']);
    }
  });
}

function failureGetter(): never {
  throw failure();
}

test('a returned PermanentError is a dead letter', async () => {
  const { counts, log } = await run(() => new PermanentError('NO_CUSTOMER', 'The customer does not exist.'));
  assert.deepEqual(counts, DEAD);
  assert.match(log, /NO_CUSTOMER/);
});

test('a delay that the subscriber cannot wait for is a dead letter at once, whose error names later', async () => {
  for (const [respond, route] of [
    [() => retry(failure(), '11s'), PUSH],
    [() => asking(6 * 60 * MINUTE_MS), { isPushed: true }],
    [() => retry(failure(), '6h'), { ...STREAM, attributes: {} }],
    [([message]) => message.settle(retry(failure(), '6h')), { ...BATCH, isPushed: true }],
    [() => retry(failure(), '61m'), {}],
  ] as const) {
    const { counts, log } = await run(respond, route);
    assert.deepEqual(counts, DEAD, String(respond));
    assert.match(log, /NO_OUTCOME .*"later: true"/);
  }
});

test('a delay that the subscriber can wait for is retried when it is due', async () => {
  for (const [delayMs, route] of [
    [10_000, PUSH],
    [60 * MINUTE_MS, {}],
    [61 * MINUTE_MS, PUSH_WITH_LATER],
    [61 * MINUTE_MS, STREAM],
  ] as const) {
    const { counts, waitMs } = await run(() => retry(failure(), `${delayMs}ms`), { ...route, minutes: 65 });
    assert.deepEqual([counts, waitMs >= delayMs], [RETRIED, true], JSON.stringify(route));
  }
});

test('a batch that fails after it has acknowledged every message is retried', async () => {
  for (const fail of [() => Promise.reject(failure()), failure, () => response(400)]) {
    const { counts } = await run(([message]) => (message.settle(ack()), fail()), BATCH);
    assert.deepEqual(counts, RETRIED, String(fail));
  }
  const { counts } = await run(([message]) => (message.settle(ack()), ['sent', failure()]), BATCH);
  assert.deepEqual(counts, DEAD);
});

test('a batch that settles a message after it has returned causes a warning', async () => {
  const respond = ([message], clock) => void clock.after(10, () => message.settle(retry(failure())));
  assert.match((await run(respond, BATCH)).log, /message\.settle\(\) is ignored/);
});
