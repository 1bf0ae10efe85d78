/** `context.attempt`, `context.isLastTry` and `message.ownAttributes` on every route, on virtual time. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { storeUnavailable } from '#shared/core/errors.ts';
import { retry } from '#shared/core/outcome.ts';
import { deploy } from '../backlog/deployment.ts';

const HOUR = 3_600_000;
const NUMBERED = { sequenceKey: 'order-17', sequence: '1' };
const SCHEDULE = { after: ['1m', '1m'] };
const THROTTLE = { limit: 1, per: '1m' };

/** `first` replaces the plain error of the first two runs. Without `tries`, the delay queue or the subscription sets the limit. */
const ROUTES = {
  'plain retries': { entry: {} },
  once: { entry: { once: true } },
  later: { entry: { later: true } },
  'a delayed message': { entry: { later: true }, attributes: { delay: '5m' } },
  'a scheduled message': { entry: { later: true }, attributes: { delay: '5m', scheduleKey: 'a' } },
  retry: { entry: { retry: SCHEDULE }, tries: 3 },
  'retry after requested delays': {
    entry: { retry: SCHEDULE },
    first: () => retry(new Error('busy'), '5m'),
    tries: 3,
  },
  'retry with a copied count': { entry: { retry: SCHEDULE }, attributes: { retryAttempt: '2' }, tries: 3 },
  throttle: { entry: { throttle: THROTTLE }, maxDeliveries: 100 },
  'throttle and retry': { entry: { throttle: THROTTLE, retry: { after: ['1s', '1s'] } }, tries: 3 },
  debounce: { entry: { debounce: { key: 'value:a', wait: '1s', maxWait: '5s' } } },
  'a stream': {
    entry: { inOrder: true, once: true, later: true },
    attributes: NUMBERED,
    tries: 100,
    blocks: true,
  },
  'a stream that skips': {
    entry: { inOrder: true },
    options: { onPoison: 'skip' },
    attributes: NUMBERED,
    tries: 100,
  },
  'a stream after an outage': {
    entry: { inOrder: true },
    attributes: NUMBERED,
    first: () => retry(storeUnavailable('Down.')),
    tries: 102,
    blocks: true,
  },
  "an ordered subscriber's unnumbered message": { entry: { inOrder: true, later: true } },
  'the inbox': { entry: { inbox: true } },
  'the inbox and retry': { entry: { inbox: true, retry: SCHEDULE }, tries: 3 },
  'the inbox in a stream': {
    entry: { inbox: true, inOrder: true },
    attributes: NUMBERED,
    tries: 100,
    blocks: true,
  },
};

for (const isPushed of [false, true]) {
  describe(isPushed ? 'under push' : 'under pull', () => {
    for (const [name, { attributes, first, blocks = false, ...route }] of Object.entries(ROUTES)) {
      const { later, throttle, debounce } = route.entry;
      const {
        maxDeliveries = 30,
        tries = isPushed && (later || throttle || debounce) ? 100 : maxDeliveries - 10,
      } = route;
      test(`with ${name}, the attempts count to ${tries}, and only that attempt is the last try`, async () => {
        const runs = [];
        const handler = ({ ownAttributes }, { attempt, isLastTry }) => {
          if (runs.push([attempt, isLastTry, ownAttributes]) <= 2 && first) return first();
          throw new Error('The card was declined.');
        };
        const { clock, publish, seen, readStream } = deploy({
          ...route,
          isPushed,
          maxDeliveries,
          handler: () => handler,
        });
        publish('17', { ...attributes, tenant: 'acme' });
        await clock.advance(tries * 720_000);
        assert.deepEqual(
          runs,
          Array.from({ length: tries }, (_, index) => [index + 1, index + 1 === tries, { tenant: 'acme' }]),
        );
        const { state } = await readStream(NUMBERED.sequenceKey);
        assert.deepEqual([seen.deadLetters, Boolean(state?.blocked)], [blocks ? 0 : 1, blocks]);
      });
    }
  });
}

test('a blocked stream outlasts a weekend if its handler does not read isLastTry', async () => {
  const handler = (clock) => (_message, context) =>
    clock.monotonic() < 60 * HOUR && Promise.reject(Object.assign(new Error('Down.'), { ...context }));
  const { clock, publish, readStream } = deploy({ entry: { inOrder: true }, isPushed: false, handler });
  publish('17', NUMBERED);
  await clock.advance(60 * HOUR + 660_000);
  assert.equal((await readStream(NUMBERED.sequenceKey)).state.last, 1);
});

async function firstCallOf(options) {
  const { promise, resolve } = Promise.withResolvers();
  const { clock, publish } = deploy({
    entry: { later: true },
    isPushed: false,
    options,
    handler:
      () =>
      (...args) =>
        resolve(args),
  });
  publish('17', { dedupId: 'order-17', tenant: 'acme' });
  return clock.until(promise);
}

const BATCH = { batch: { maxMessages: 1, maxWait: '1s' } };

test('ownAttributes is not enumerable, also in a batch', async () => {
  for (const options of [{}, BATCH]) {
    const [message] = (await firstCallOf(options)).flat();
    assert.deepEqual(message.ownAttributes, { tenant: 'acme' });
    assert.equal('ownAttributes' in { ...message }, false);
  }
});

test('a batch gets neither an attempt nor a last try', async () => {
  const [[message], context] = await firstCallOf(BATCH);
  for (const each of [context, message.context])
    assert.deepEqual([each.attempt, each.isLastTry], [undefined, undefined]);
});
