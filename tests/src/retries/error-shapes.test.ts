/** The shape of an error never decides how its work is retried. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { MongoNetworkError, MongoServerError } from 'mongodb';
import pg from 'pg';
import { CONFIG_CODES, MESSAGE_CODES, TRANSIENT_CODES } from '#shared/core/codes.ts';
import { ConfigError, TransientError } from '#shared/core/user-errors.ts';
import { byDepth, SEED } from '#shared/fixtures/depth.ts';
import { HOUR_MS, MINUTE_MS, type RouteRun, ROUTES, type Work } from './routes.ts';

/** Longer than the retries of every route, except a blocked stream. */
const OBSERVED_MS = 18 * HOUR_MS;
const STEP_MS = 5 * MINUTE_MS;

const errorWith = (fields: object, text = 'The call failed.'): Error =>
  Object.assign(new Error(text), fields);

const status = fc.oneof(
  { arbitrary: fc.constantFrom(401, 429, 500, 502, 503), weight: 4 },
  fc.integer({ min: 400, max: 599 }),
);
const httpError = fc
  .tuple(
    fc.subarray(['status', 'statusCode', 'code', 'response'], { minLength: 1 }),
    fc.oneof({ arbitrary: status, weight: 4 }, status.map(String)),
  )
  .map(([fields, value]) =>
    errorWith(
      Object.fromEntries(fields.map((field) => [field, field === 'response' ? { status: value } : value])),
    ),
  );
const grpcError = fc
  .integer({ min: 1, max: 16 })
  .map((code) => errorWith({ code, details: 'failed', metadata: {} }, `${code} UNAVAILABLE: failed`));
const networkError = fc
  .constantFrom(
    'ECONNREFUSED',
    'ECONNRESET',
    'ENOTFOUND',
    'EAI_AGAIN',
    'ETIMEDOUT',
    'EPIPE',
    'UND_ERR_SOCKET',
  )
  .map((code) => errorWith({ code, syscall: 'connect' }));
/** Write conflicts are left out, because they use no attempt. */
const driverError = fc.constantFrom<Error>(
  ...['57P01', '57P03', '53300', '08006', '23505'].map((code) =>
    Object.assign(new pg.DatabaseError('terminating connection', 0, 'error'), { code, severity: 'FATAL' }),
  ),
  new Error('Connection terminated unexpectedly'),
  new Error('timeout exceeded when trying to connect'),
  new MongoNetworkError('connection 1 to 127.0.0.1:27017 closed'),
  new MongoServerError({ code: 10_107, codeName: 'NotWritablePrimary', message: 'not primary' }),
  errorWith({ name: 'MongoServerSelectionError' }),
  errorWith(
    { name: 'MaxRetriesPerRequestError' },
    'Reached the max retries per request limit (which is 20).',
  ),
  new Error('Connection is closed.'),
  new DOMException('The operation timed out.', 'TimeoutError'),
  new DOMException('The operation was aborted.', 'AbortError'),
);
const libraryCode = fc.constantFrom(
  ...Object.keys({ ...TRANSIENT_CODES, ...CONFIG_CODES, ...MESSAGE_CODES }),
);
const { error } = fc.letrec<{ error: Error; wrapper: Error }>((tie) => ({
  error: fc.oneof(
    { maxDepth: 3 },
    { arbitrary: httpError, weight: 5 },
    ...[grpcError, networkError, driverError].map((arbitrary) => ({ arbitrary, weight: 1 })),
    libraryCode.map((code) => new TransientError(code, 'The call failed.')),
    libraryCode.map((code) => new ConfigError(code, 'The call failed.')),
    { arbitrary: tie('wrapper'), weight: 2 },
  ),
  wrapper: fc
    .tuple(tie('error'), libraryCode)
    .chain(([cause, code]) =>
      fc.constantFrom<Error>(
        new Error('The charge failed.', { cause }),
        new TypeError('fetch failed', { cause }),
        new AggregateError([cause]),
        new TransientError(code, 'The charge failed.', { cause }),
      ),
    ),
}));
const otherValue = fc.oneof(
  fc.constantFrom(undefined, null, 0, 503, 'ECONNREFUSED'),
  fc.record({ status, code: libraryCode }),
  fc.jsonValue({ maxDepth: 1 }),
);

type Failure = Readonly<{ thrown: unknown } | { returned: unknown }>;

const response = status.map((value) => new Response(null, { status: value }));
const failure: fc.Arbitrary<Failure> = fc.oneof(
  { arbitrary: fc.record({ thrown: error }), weight: 5 },
  fc.record({ thrown: fc.oneof(otherValue, response) }),
  fc.record({ returned: error }),
  fc.record({ returned: response }),
);

/** Each try fails with the next of `failures`, so that one simulation tests many shapes. */
async function observe(start: (work: Work) => RouteRun, failures: readonly Failure[]) {
  const runsAtMs: number[] = [];
  const run = start(() => {
    const next = failures[(runsAtMs.push(run.elapsedMs()) - 1) % failures.length]!;
    if ('thrown' in next) throw next.thrown;
    return next.returned;
  });
  let endedAtMs: number | undefined;
  while (run.elapsedMs() < OBSERVED_MS) {
    await run.advance(STEP_MS);
    if (run.hasEnded()) endedAtMs ??= run.elapsedMs();
  }
  return { runsAtMs, endedAtMs };
}

for (const [index, [name, start]] of Object.entries(ROUTES).entries()) {
  test(`${name} gets the retries of a plain Error, whatever its failures look like`, async () => {
    const expected = await observe(start, [{ thrown: new Error('The call failed.') }]);
    assert.ok(expected.runsAtMs.length >= 90, `a plain Error got ${expected.runsAtMs.length} runs`);
    if (name === 'a stream') assert.equal(expected.endedAtMs, undefined);
    else assert.ok(Number(expected.endedAtMs) > 12 * HOUR_MS, `it ended after ${expected.endedAtMs} ms`);

    const failures = fc.array(failure, { minLength: byDepth(100, 1), maxLength: 100 });
    await fc.assert(
      fc.asyncProperty(failures, async (each) => assert.deepEqual(await observe(start, each), expected)),
      { seed: SEED + index, unbiased: true, numRuns: byDepth(1, 100), endOnFailure: byDepth(true, false) },
    );
  });
}
