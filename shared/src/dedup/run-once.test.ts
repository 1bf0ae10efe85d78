import assert from 'node:assert/strict';
import { IncomingMessage, ServerResponse } from 'node:http';
import { Socket } from 'node:net';
import { test } from 'node:test';
import { sleep } from '../core/clock.ts';
import { PermanentError, storeUnavailable } from '../core/errors.ts';
import type { Log } from '../core/log.ts';
import { retry } from '../core/outcome.ts';
import { memoryClaims, virtualClock } from '../testing/index.ts';
import type { ClaimRequest, ClaimStore } from './claim-store.ts';
import { runOnce } from './run-once.ts';

const MINUTE_MS = 60_000;
const down = () => Promise.reject(storeUnavailable('The store is down.'));

/** Each result of `create` stands for one process. */
function setUp() {
  const clock = virtualClock();
  const store = memoryClaims({ clock });
  const events: unknown[] = [];
  const log: Log = { info() {}, error() {}, warn: (_text, fields) => void events.push(fields?.['event']) };
  const create = (faults: Partial<ClaimStore> = {}, consumer = 'mail') =>
    runOnce({ ...store, ...faults }, { consumer, clock, log });
  return { clock, store, events, create };
}

test('work runs once for each key and consumer, and leaves no timer', async () => {
  const { clock, create } = setUp();
  const results: boolean[] = [];
  for (const [consumer, key] of [
    ['mail', 'a'],
    ['mail', 'a'],
    ['mail', 'b'],
    ['bill', 'a'],
  ] as const)
    results.push(await create({}, consumer)(key, ({ signal }) => signal.throwIfAborted()));
  assert.deepEqual([results, clock.pending()], [[true, false, true, true], 0]);
});

test('the thrown value is rethrown, and the key can run again', async () => {
  const once = setUp().create();
  for (const error of [new Error('mine'), new PermanentError('MINE', 'mine'), undefined])
    await assert.rejects(
      once('k', () => Promise.reject(error)),
      (thrown) => thrown === error,
    );
  assert.equal(await once('k', () => {}), true);
});

test('a copy waits for short work, and rejects if the work outlasts waitBudget', async () => {
  const { clock, create } = setUp();
  const race = (key: string, ms: number) =>
    clock.until(
      Promise.all([1, 2].map(() => create()(key, () => sleep(clock, ms)).catch(({ code }) => code))),
    );
  assert.deepEqual(await race('short', 5_000), [true, false]);
  assert.deepEqual(await race('long', 30 * MINUTE_MS), [true, 'IN_PROGRESS_ELSEWHERE']);
});

test('work that outlasts runTimeout is aborted, and its late success is recorded', async () => {
  const { clock, create } = setUp();
  const aborted: boolean[] = [];
  const call = create()('k', async ({ signal }) => {
    for (const minutes of [59, 2])
      aborted.push(await sleep(clock, minutes * MINUTE_MS).then(() => signal.aborted));
  });
  await clock.advance(61 * MINUTE_MS);
  assert.deepEqual([await call, aborted], [true, [false, true]]);
  assert.equal(await create()('k', () => {}), false);
});

test("a lost lease aborts the signal and keeps the work's error", async () => {
  const { clock, create } = setUp();
  const error = new Error('mine');
  const call = create({ renew: down })('k', async ({ signal }) => {
    await sleep(clock, MINUTE_MS, signal);
    if (signal.aborted) throw error;
  });
  await assert.rejects(clock.until(call), (thrown) => thrown === error);
});

test('an outage or a late claim rejects before the work', async () => {
  const { clock, store, create } = setUp();
  const work = () => assert.fail('The work ran.');
  await assert.rejects(create({ claim: down })('k', work), { code: 'STORE_UNAVAILABLE' });
  const claim = (request: ClaimRequest) => sleep(clock, MINUTE_MS).then(() => store.claim(request));
  await assert.rejects(clock.until(create({ claim })('k', work)), { code: 'LEASE_LOST' });
});

test('an outage after the work logs dedup_unrecorded and resolves with true', async () => {
  const { clock, events, create } = setUp();
  assert.equal(await clock.until(create({ complete: down })('k', () => {})), true);
  assert.deepEqual(events, ['dedup_unrecorded']);
});

test('a key must be a string of 1 to 1,024 bytes', async () => {
  const once = setUp().create();
  for (const key of [undefined, null, 17, '', 'é'.repeat(513), '\ud800'])
    await assert.rejects(
      once(key as string, () => assert.fail('The work ran.')),
      { code: 'INVALID_OPTION' },
    );
  for (const key of ['é'.repeat(512), ' ', 'a/b\n']) assert.equal(await once(key, () => {}), true);
});

test('the stored record of a key never changes, and holds only hashes', async () => {
  const { store, create } = setUp();
  const requests: ClaimRequest[] = [];
  await create({ claim: (request) => (requests.push(request), store.claim(request)) })('order-17', () => {});
  assert.deepEqual(
    requests.map(({ key, fingerprint, messageId }) => [key, fingerprint, messageId]),
    [['uZkZgCQ8Na1FPz4v-LKSvluyuxgX4zGOVBrcR-xL_28', 'unaLMx_YbOyAO-BOVqsrPUwOmO9O5PzU5yrXzOYaHR8', '-']],
  );
});

test('the compiler rejects work that returns a result', async () => {
  const once = setUp().create();
  // @ts-expect-error False could mean a failure, but counts as a success.
  assert.equal(await once('a', () => false), true);
  // @ts-expect-error The same applies to an async function.
  assert.equal(await once('b', async () => ({ ok: false })), true);
});

const response = (status: number): Response => new Response(null, { status });
const fetched = (status: number): Response =>
  Object.defineProperty(response(status), 'url', { value: 'https://mail.example/' });
const serverResponse = (statusCode: number): ServerResponse =>
  Object.assign(new ServerResponse(new IncomingMessage(new Socket())), { statusCode });

test('work that returns a failure rejects, and the key can run again', async () => {
  const once = setUp().create();
  for (const [result, message] of [
    [new Error('mine'), /^mine$/],
    [retry(new Error('mine')), /^mine$/],
    [response(503), /status 503/],
    [response(429), /status 429/],
    [serverResponse(500), /status 500/],
    [fetched(404), /status 404/],
    [['sent', new Error('mine')], /list/],
  ] as const)
    await assert.rejects(
      once('k', () => result as never),
      { message },
    );
  assert.equal(await once('k', () => {}), true);
});

test("work that returns a redirect, a row or its route's own 4xx is done", async () => {
  const once = setUp().create();
  const results = [fetched(303), response(409), serverResponse(409), { id: 1, kind: 'retry', error: 'no' }];
  for (const [index, result] of results.entries()) {
    const run = (): Promise<boolean> => once(String(index), () => result as never);
    assert.deepEqual([await run(), await run()], [true, false]);
  }
});
