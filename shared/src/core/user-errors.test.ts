import assert from 'node:assert/strict';
import { test } from 'node:test';
import { outcomeToEnding } from '../jobs/outcome.ts';
import { virtualClock } from '../testing/index.ts';
import { compose } from './compose.ts';
import { contextFor } from './context.ts';
import { ConfigError as LibraryConfigError, countsAsAttempt } from './errors.ts';
import type { Handler } from './handler.ts';
import { ack, retry } from './outcome.ts';
import { ConfigError, TransientError } from './user-errors.ts';

const storeError = () => new TransientError('STORE_UNAVAILABLE', 'down');
const message = { id: '1', data: Buffer.from(''), attributes: {}, publishTime: new Date(0) };
const endsInOutage = async (handler: Handler): Promise<boolean> =>
  !countsAsAttempt((await handler(message, contextFor(virtualClock(), { consumer: 'billing' }))).error);

test("a handler's own error uses an attempt, whatever its class and code", async () => {
  for (const error of [storeError(), new ConfigError('STORE_DENIED', 'denied')])
    assert.equal(await endsInOutage(compose(() => Promise.reject(error), [])), false);
});

test("instanceof recognizes the library's ConfigError, which uses no attempt", async () => {
  const error = new LibraryConfigError('STORE_DENIED', 'denied');
  assert.ok(error instanceof ConfigError);
  assert.equal(await endsInOutage(compose(() => Promise.reject(error), [])), true);
});

test("a user's store can report an outage from inside a middleware", async () => {
  const inner = compose(async () => ack(), [() => () => Promise.reject(storeError())]);
  assert.equal(await endsInOutage(compose(inner, [])), true);
});

test("a job handler's own code uses an attempt", () => {
  const { ending } = outcomeToEnding(retry(storeError(), '1s'), {}, {}, 0);
  assert.equal(ending.counts, true);
});
