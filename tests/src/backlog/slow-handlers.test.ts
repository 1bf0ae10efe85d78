/** A handler that ignores its timeout keeps its claim, so that its redelivery does not run beside it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Consumer } from '#shared/app/consumer.ts';
import { type Clock, sleep } from '#shared/core/clock.ts';
import { compose } from '#shared/core/compose.ts';
import { codeOf } from '#shared/core/errors.ts';
import { silent } from '#shared/core/log.ts';
import { ack } from '#shared/core/outcome.ts';
import { dedup } from '#shared/dedup/dedup.ts';
import { memoryClaims } from '#shared/dedup/memory.ts';
import { aMessage } from '#shared/fixtures/deliveries.ts';
import { deliver } from '#shared/receive/deliver.ts';
import { virtualClock } from '#shared/testing/index.ts';
import { deploy, type DeploymentOptions } from './deployment.ts';

const [SECOND, MINUTE, HOUR] = [1_000, 60_000, 3_600_000];
const hang = (): Promise<never> => new Promise(() => {});

type Subscriber = Pick<DeploymentOptions, 'entry' | 'options' | 'maxDeliveries'> & {
  attributes?: Record<string, string>;
};

/** Publishes one message. Its first `slowRuns` runs call `work`, and later runs succeed at once. */
function start(subscriber: Subscriber, isPushed: boolean, work: (clock: Clock) => unknown, slowRuns = 1) {
  const starts: number[] = [];
  const handler = (clock: Clock) => async () => {
    if (starts.push(clock.monotonic()) <= slowRuns) await work(clock);
  };
  const deployment = deploy({ ...subscriber, isPushed, handler, instances: 2 });
  deployment.publish('{"id":4,"version":1}', { dedupId: 'order-17', ...subscriber.attributes });
  return { ...deployment, starts, retryMs: () => starts[1] - starts[0] };
}

const ONCE: Subscriber = { entry: { once: true } };
const STREAM: Subscriber = {
  entry: { once: true, inOrder: true },
  attributes: { sequenceKey: 'account-4', sequence: '1' },
};
const SUBSCRIBERS: Readonly<Record<string, Subscriber>> = {
  once: ONCE,
  'once and later': { entry: { once: true, later: true } },
  'once and a retry schedule': { entry: { once: true, retry: { after: ['1m'] } } },
  'once and a batch': { ...ONCE, options: { batch: { maxMessages: 10, maxWait: '1s' } } },
  'once in a stream': STREAM,
  latest: { entry: { latest: { key: 'body:/id', version: 'body:/version' } } },
};
/** It records no success, so a run that timed out is always repeated. */
const DEBOUNCE: Subscriber = { entry: { debounce: { key: 'body:/id', wait: '1s', maxWait: '5s' } } };

for (const isPushed of [false, true]) {
  const route = isPushed ? 'pushed' : 'pulled';
  for (const [name, subscriber] of Object.entries(SUBSCRIBERS))
    test(`a ${route} handler with ${name} runs once if it succeeds after nine times its timeout`, async () => {
      const { clock, starts, seen } = start(subscriber, isPushed, (own) => sleep(own, 9 * MINUTE));
      await clock.advance(30 * MINUTE);
      assert.deepEqual([starts.length, seen.deadLetters, seen.replies.at(-1)], [1, 0, 'ack']);
    });

  for (const [name, subscriber] of Object.entries({ ...SUBSCRIBERS, debounce: DEBOUNCE })) {
    test(`a ${route} handler with ${name} is retried only after its late failure`, async () => {
      const failLate = (own: Clock) => sleep(own, 4 * MINUTE).then(() => assert.fail('The call failed.'));
      const { clock, starts, seen, retryMs } = start(subscriber, isPushed, failLate);
      await clock.advance(10 * MINUTE);
      assert.deepEqual([starts.length, seen.deadLetters], [2, 0]);
      assert.ok(retryMs() >= 4 * MINUTE, `The retry started after ${retryMs()} ms.`);
    });

    test(`a ${route} handler with ${name} that hangs is retried after ten times its timeout`, async () => {
      const options = { ...subscriber.options, handlerTimeout: '20s' } as const;
      const { clock, starts, retryMs } = start({ ...subscriber, options }, isPushed, hang);
      await clock.advance(10 * MINUTE);
      assert.equal(starts.length, 2);
      assert.ok(retryMs() >= 200 * SECOND, `The retry started after ${retryMs()} ms.`);
    });
  }

  test(`a ${route} handler with a long timeout that always hangs ends at its last try`, async () => {
    const subscriber = { ...ONCE, options: { handlerTimeout: '5m' }, maxDeliveries: 30 } as const;
    const { clock, seen } = start(subscriber, isPushed, hang, Infinity);
    await clock.advance(5 * HOUR);
    assert.match(String(seen.deadLetterErrors), /failed 2[01] times.*(longer than|within) (5m|300)/);
  });

  test(`a ${route} handler that hangs once runs again before a policy of five attempts ends`, async () => {
    const { clock, starts, seen } = start({ ...ONCE, maxDeliveries: 5 }, isPushed, hang);
    await clock.advance(HOUR);
    assert.deepEqual([starts.length, seen.deadLetters], [2, 0]);
  });

  test(`a slow ${route} handler with later keeps its claim under a policy of five attempts`, async () => {
    const subscriber = { entry: { once: true, later: true }, maxDeliveries: 5 };
    const { clock, starts, seen } = start(subscriber, isPushed, (own) => sleep(own, 8 * MINUTE));
    await clock.advance(HOUR);
    assert.deepEqual([starts.length, seen.deadLetters], [1, 0]);
  });

  test(`a ${route} last try that only finds the claim of a slow handler is no dead letter`, async () => {
    let runs = 0;
    const handler = (clock: Clock) => async () => {
      if ((runs += 1) < 89) throw new Error('The template is broken.');
      await sleep(clock, 9 * MINUTE);
    };
    const { clock, publish, seen } = deploy({ ...ONCE, isPushed, handler, maxBackoffMs: MINUTE });
    publish('a');
    await clock.advance(4 * HOUR);
    assert.ok(seen.replies.length > 90, 'Delivery 90 must have found the claim held.');
    assert.deepEqual([runs, seen.deadLetters, seen.replies.at(-1)], [89, 0, 'ack']);
  });
}

test('a stream that has stopped gives up the claim of its hung handler', async () => {
  const consumers: Consumer[] = [];
  const mutate = (consumer: Consumer): Consumer => (consumers.push(consumer), consumer);
  let stopHungInstance = (): unknown => undefined;
  const starts: number[] = [];
  const handler = (clock: Clock) => {
    const index = consumers.length;
    return async () => {
      if (starts.push(clock.monotonic()) > 1) return;
      stopHungInstance = () => consumers[index].stop();
      await hang();
    };
  };
  const { clock, publish } = deploy({ ...STREAM, isPushed: false, handler, mutate, instances: 2 });
  publish('a', STREAM.attributes);
  await clock.advance(3 * MINUTE);
  assert.equal(starts.length, 1);
  void stopHungInstance();
  await clock.advance(4 * MINUTE);
  assert.equal(starts.length, 2);
});

/** Delivers a message to a handler that hangs, and returns a function that delivers a copy to another handler. */
function hangUnderDedup(stop?: AbortSignal) {
  const clock = virtualClock();
  const once = dedup(memoryClaims({ clock }), { clock, waitBudget: '0s' });
  const options = { consumer: 'billing', source: 's', handlerTimeout: '60s', clock, log: silent } as const;
  void deliver(compose(hang, [once]), aMessage('1'), { ...options, stop });
  const deliverCopy = async (): Promise<string> => {
    const handler = compose(async () => ack(), [once]);
    const outcome = await clock.until(deliver(handler, aMessage('1'), options));
    return outcome.kind === 'ack' ? outcome.reason : codeOf(outcome.error);
  };
  return { clock, deliverCopy };
}

test('dedup keeps the claim of a hung handler under deliver, and then leaves no timer', async () => {
  const { clock, deliverCopy } = hangUnderDedup();
  await clock.advance(10 * MINUTE);
  assert.equal(await deliverCopy(), 'IN_PROGRESS_ELSEWHERE');
  await clock.advance(31 * SECOND);
  assert.deepEqual([clock.pending(), await deliverCopy()], [0, 'handled']);
});

test("dedup stops renewing the claim of a timed-out handler at the receiver's stop signal", async () => {
  const stop = new AbortController();
  const { clock, deliverCopy } = hangUnderDedup(stop.signal);
  await clock.advance(2 * MINUTE);
  assert.equal(await deliverCopy(), 'IN_PROGRESS_ELSEWHERE');
  stop.abort();
  await clock.advance(31 * SECOND);
  assert.equal(await deliverCopy(), 'handled');
});
