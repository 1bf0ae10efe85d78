/** A handler's own failures end its message ten deliveries before the limit of a deployment's dead-letter policy. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { retry } from 'pubsub-guarantees/app';
import { sleep } from '#shared/core/clock.ts';
import { deploy } from './deployment.ts';

const [MINUTE, HOUR] = [60_000, 3_600_000];
const fail = (error) => () => Promise.reject(error);
const THROWS = fail(new Error('The template is broken.'));
const HANGS = () => new Promise(() => {});
const STOPS = (_message, { signal }, clock) => sleep(clock, HOUR, signal).then(THROWS);
/** A hung run keeps its claim, so five of the early redeliveries only wait. */
const runsOf = (entry, run) => (run === HANGS && entry.once ? 15 : 20);
const REFUSED = new TypeError('fetch failed', {
  cause: Object.assign(new Error('connect ECONNREFUSED'), { code: 'ECONNREFUSED' }),
});

/** The default limit of 30 deliveries keeps the tests short. */
function deployFailing(entry, isPushed, run, options, maxDeliveries = 30) {
  const lastTries = [];
  const handler = (clock) => (message, context) => {
    lastTries.push(context.isLastTry);
    return run(message, context, clock);
  };
  return { ...deploy({ entry, isPushed, handler, options, maxDeliveries }), lastTries };
}

for (const isPushed of [false, true]) {
  const route = isPushed ? 'pushed' : 'pulled';
  for (const [name, [entry, options]] of Object.entries({
    'no guarantee': [{}],
    once: [{ once: true }],
    'once and later': [{ once: true, later: true }],
    'an inbox': [{ inbox: true }],
    'inOrder but no number': [{ once: true, inOrder: true }],
    'a batch': [{ once: true }, { batch: { maxMessages: 10, maxWait: '1s' } }],
  }))
    for (const [failure, [run, error]] of Object.entries({
      throws: [THROWS, /failed 20 times.*The template is broken/],
      'times out': [STOPS, /failed 20 times.*(longer than|within) 60/],
      hangs: [HANGS, /failed 20 times.*(longer than|within) 60/],
    })) {
      // These failures return through the delay queue, so the policy does not count them.
      if (entry.later && (run === HANGS || (isPushed && run === THROWS))) continue;
      test(`a ${route} handler with ${name} that always ${failure} runs ${runsOf(entry, run)} times`, async () => {
        const { clock, publish, seen, lastTries } = deployFailing(entry, isPushed, run, options);
        publish('a');
        await clock.advance(7 * HOUR);
        assert.deepEqual([lastTries.length, seen.deadLetters], [runsOf(entry, run), 1]);
        assert.match(seen.deadLetterErrors[0], error);
        if (run === THROWS && !options) assert.equal(lastTries.indexOf(true), 19);
      });
    }

  test(`under the default limit, a ${route} handler is not run again after it has been told of its last try`, async () => {
    const { clock, publish, seen, lastTries } = deployFailing(
      { later: true },
      isPushed,
      fail(REFUSED),
      {},
      100,
    );
    publish('a');
    await clock.advance(14 * HOUR);
    assert.deepEqual([lastTries.includes(true), seen.deadLetters], [false, 0]);
    await clock.advance(4 * HOUR);
    const tries = isPushed ? 100 : 90;
    assert.deepEqual([lastTries.length, lastTries.indexOf(true) + 1, seen.deadLetters], [tries, tries, 1]);
    assert.match(seen.deadLetterErrors[0], /ECONNREFUSED/);
  });

  test(`a ${route} handler with once and later that always hangs runs 90 times`, async () => {
    const options = { handlerTimeout: '6s' };
    const { clock, publish, seen, lastTries } = deployFailing(
      { once: true, later: true },
      isPushed,
      HANGS,
      options,
      100,
    );
    publish('a');
    await clock.advance(12 * HOUR);
    assert.equal(seen.deadLetters, 0);
    await clock.advance(6 * HOUR);
    assert.deepEqual([lastTries.length, seen.deadLetters], [90, 1]);
  });

  for (const [failure, run] of Object.entries({ throws: THROWS, 'times out': STOPS }))
    test(`a slow throttle does not shorten the retries of a ${route} handler that ${failure}`, async () => {
      const entry = { throttle: { limit: 1, per: '90s' } };
      const { clock, publish, seen } = deployFailing(entry, isPushed, run, {}, 100);
      publish('a');
      publish('reminder', { scheduleKey: 'b', delay: '1s' });
      await clock.advance(80 * MINUTE);
      assert.match(String(seen.errors), /failing for an hour/);
      await clock.advance(11 * HOUR);
      assert.equal(seen.deadLetters, 0);
      await clock.advance(10 * HOUR);
      assert.equal(seen.deadLetters, 2);
    });

  test(`a lowered limit frees the ordering key of a ${route} poison message`, async () => {
    const run = (message) => (message.text() === 'poison' ? THROWS() : void done.push(message.text()));
    const done = [];
    const { clock, publish, seen, lastTries, setMaxDeliveries } = deployFailing(
      { orderingKeys: true },
      isPushed,
      run,
      {},
      100,
    );
    for (const text of ['poison', 'next']) publish(text, {}, 'source', 'account-4');
    await clock.advance(3 * HOUR);
    setMaxDeliveries(lastTries.length + 10);
    await clock.advance(12 * MINUTE);
    assert.deepEqual([done, seen.deadLetters], [['next'], 1]);
    assert.match(seen.deadLetterErrors[0], /The template is broken/);
  });
}

test('a subscriber forgets a lowered limit when it loses the role to read it', async () => {
  const { clock, publish, seen, isDown, setMaxDeliveries } = deployFailing({}, true, THROWS, {}, 20);
  publish('a');
  await clock.advance(3 * HOUR);
  assert.equal(seen.deadLetters, 1);
  setMaxDeliveries(100);
  isDown.policyRole = true;
  publish('b');
  await clock.advance(12 * HOUR);
  assert.equal(seen.deadLetters, 1);
});

test('a handler that fails once after an outage gets a second try', async () => {
  const run = () => (lastTries.length === 1 ? THROWS() : undefined);
  const { clock, publish, seen, isDown, lastTries } = deployFailing({}, true, run, {}, 100);
  isDown.service = true;
  publish('a');
  await clock.advance(5 * HOUR);
  isDown.service = false;
  await clock.advance(HOUR);
  assert.deepEqual([lastTries, seen.deadLetters], [[false, false], 0]);
});

test('a last try that times out while its success is recorded is no dead letter', async () => {
  async function run(_message, { isLastTry }, clock) {
    if (!isLastTry) return THROWS();
    await sleep(clock, 59_000);
    isDown.store = true;
  }
  const { clock, publish, seen, isDown, lastTries } = deployFailing({ once: true }, true, run);
  publish('a');
  await clock.advance(3 * HOUR);
  assert.deepEqual([lastTries.length, seen.deadLetters], [20, 0]);
});

test('a retry that waits for the delay queue to recover is no last try', async () => {
  const run = () => retry(new Error('Not paid yet.'), '1m');
  const { clock, publish, seen, isDown, lastTries } = deployFailing({ later: true }, true, run);
  isDown.queue = true;
  publish('a');
  await clock.advance(200 * MINUTE);
  assert.ok(lastTries.length > 20);
  assert.equal(seen.deadLetters, 0);
});
