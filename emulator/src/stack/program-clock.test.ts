import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import { createDateConstructor, programClock, readStackTime, type ReadTime } from './program-clock.ts';

/** A monotonic clock that the test advances. */
function monotonicClock() {
  let passed = 0;
  return { monotonic: () => passed, pass: (milliseconds: number) => void (passed += milliseconds) };
}

test('programClock keeps running from its last sync, unless the stack’s clock is frozen', async () => {
  const { monotonic, pass } = monotonicClock();
  let stack = { nowMs: 5_000_000, frozen: false };
  const clock = programClock(async () => stack, monotonic);
  assert.equal(clock.now(), undefined);
  await clock.sync();
  pass(250);
  assert.equal(clock.now(), 5_000_250);
  stack = { nowMs: 9_000_000, frozen: true };
  await clock.sync();
  pass(250);
  assert.equal(clock.now(), 9_000_000);
});

test('programClock returns whole milliseconds even if the monotonic clock has fractions', async () => {
  const { monotonic, pass } = monotonicClock();
  const clock = programClock(async () => ({ nowMs: 5_000, frozen: false }), monotonic);
  await clock.sync();
  pass(0.9);
  assert.equal(clock.now(), 5_000);
  pass(0.2);
  assert.equal(clock.now(), 5_001);
});

test('sync() calls made during a clock request share one new request instead of the older result', async () => {
  const sent: PromiseWithResolvers<Awaited<ReturnType<ReadTime>>>[] = [];
  const clock = programClock(() => {
    const reading = Promise.withResolvers<Awaited<ReturnType<ReadTime>>>();
    sent.push(reading);
    return reading.promise;
  }, monotonicClock().monotonic);
  const times: unknown[] = [];
  const request = () => clock.sync().then(() => times.push(clock.now()));
  const first = request();
  const later = Array.from({ length: 500 }, request);
  assert.equal(sent.length, 1);
  // The first request returns an old time, as if the stack's clock had been advanced while the request was in flight.
  sent[0]?.resolve({ nowMs: 1_000, frozen: true });
  await first;
  assert.equal(sent.length, 2);
  sent[1]?.resolve({ nowMs: 2_000, frozen: true });
  await Promise.all(later);
  assert.equal(sent.length, 2);
  assert.deepEqual(times, [1_000, ...Array.from({ length: 500 }, () => 2_000)]);
});

test('a failed clock request rejects only the sync() calls waiting for it, and the next call retries', async () => {
  const answers = [new Error('away'), { nowMs: 7_000, frozen: true }];
  const clock = programClock(async () => {
    const answer = answers.shift();
    if (answer instanceof Error || answer === undefined) throw answer ?? new Error('no answer left');
    return answer;
  }, monotonicClock().monotonic);
  const [first, second] = await Promise.allSettled([clock.sync(), clock.sync()]);
  assert.deepEqual([first?.status, second?.status], ['rejected', 'fulfilled']);
  assert.equal(clock.now(), 7_000);
});

test('readStackTime reads the control API and rejects an invalid response with the URL', async (t) => {
  let answer = '{"nowMs":1234,"frozen":true}';
  const server = createServer({ keepAliveTimeout: 0 }, (request, response) => {
    response.writeHead(request.url === '/clock' ? 200 : 404).end(answer);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.after(() => server.close());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  assert.deepEqual(await readStackTime(url), { nowMs: 1234, frozen: true });
  answer = '{"nowMs":"soon"}';
  await assert.rejects(readStackTime(url), { message: `Could not read the stack's clock at ${url}.` });
});

test('dateAt uses the stack’s time for the current date and leaves explicit dates unchanged', () => {
  const StackDate = createDateConstructor(() => 86_400_000);
  assert.deepEqual([StackDate.now(), new StackDate().getTime()], [86_400_000, 86_400_000]);
  assert.match(StackDate(), /1970/);
  assert.equal(new StackDate(5).getTime(), 5);
  assert.equal(new StackDate('2030-01-01T00:00:00Z').toISOString(), '2030-01-01T00:00:00.000Z');
  assert.equal(new StackDate(2030, 0, 2).getDate(), 2);
  assert.equal(StackDate.UTC(1970, 0, 2), 86_400_000);
  assert.ok(new StackDate() instanceof Date && new Date() instanceof StackDate);
  class Later extends StackDate {}
  assert.ok(new Later() instanceof Later);
  assert.equal(new Later().getTime(), 86_400_000);
});
