import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '../core/clock.ts';
import { contextFor } from '../core/context.ts';
import { storeUnavailable } from '../core/errors.ts';
import { silent } from '../core/log.ts';
import { ack } from '../core/outcome.ts';
import { deadLettering } from '../dead-letter/dead-lettering.ts';
import { delay } from '../delay/delay.ts';
import { republish } from '../delay/republish.ts';
import { memoryPublisher, memoryTasks, virtualClock } from '../testing/index.ts';
import { memoryLedger } from './memory.ts';
import { sharedChanges } from './shared-changes.ts';

const topic = 'projects/p/topics/out';

/** The ledger's document takes one transaction at a time, and each takes 100 ms. */
function busyKey() {
  const clock = virtualClock();
  const memory = memoryLedger({ clock });
  const counts = { transactions: 0 };
  let freeAtMs = 0;
  const change = async (id, rule) => {
    counts.transactions += 1;
    freeAtMs = Math.max(freeAtMs, clock.monotonic()) + 100;
    await sleep(clock, freeAtMs - clock.monotonic());
    return memory.change(id, rule);
  };
  return { clock, counts, ledger: { ...memory, change } };
}

test('200 concurrent changes of a key share a few transactions, and so do their tasks', async () => {
  const { clock, counts, ledger } = busyKey();
  const [queue, publisher] = [memoryTasks({ clock }), memoryPublisher()];
  const handler = delay(queue, { clock, topic, ledger })(async () => ack());
  const outcomes = Array.from({ length: 200 }, (_, index) =>
    handler(
      {
        id: String(index),
        data: Buffer.from(`change ${index}`),
        attributes: { scheduleKey: 'busy', deliverAt: new Date(clock.now() + 60_000).toISOString() },
        publishTime: new Date(clock.now() + index),
      },
      contextFor(clock, { consumer: 'c', source: 's', log: silent }),
    ),
  );
  for (const { kind } of await clock.until(Promise.all(outcomes))) assert.equal(kind, 'ack');
  assert.ok(counts.transactions <= 12, `${counts.transactions} transactions`);

  counts.transactions = 0;
  const ports = { publisher, queue, deadLetters: deadLettering(publisher, 'dead') };
  const run = republish(ports, { allowedTopics: [topic], ledger, clock, log: silent });
  queue.dispatchTo(({ body }) => run({ body }));
  await clock.advance(120_000);
  assert.deepEqual(
    publisher.published.map(({ data }) => String(data)),
    ['change 199'],
  );
  assert.ok(counts.transactions <= 12, `${counts.transactions} transactions`);
});

test('a rule that throws in a shared transaction fails only its own change', async () => {
  const { clock, counts, ledger } = busyKey();
  const change = sharedChanges(ledger);
  const results = Promise.allSettled(
    [0, 1, 2, 3, 4, 5].map((answer) => change('id', () => (answer === 4 ? assert.fail() : { answer }))),
  );
  const answers = (await clock.until(results)).map(({ value }) => value?.answer);
  assert.deepEqual([answers, counts.transactions], [[0, 1, 2, 3, undefined, 5], 4]);
});

test('a failed transaction rejects all of its changes, and the next change starts anew', async () => {
  const { clock, ledger } = busyKey();
  let isDown = true;
  const change = sharedChanges({
    ...ledger,
    change: (id, rule) => (isDown ? Promise.reject(storeUnavailable('down')) : ledger.change(id, rule)),
  });
  const results = await Promise.allSettled(Array.from({ length: 6 }, () => change('id', assert.fail)));
  assert.deepEqual(new Set(results.map(({ reason }) => reason.code)), new Set(['STORE_UNAVAILABLE']));
  isDown = false;
  assert.equal((await clock.until(change('id', () => ({ answer: 'ok' })))).answer, 'ok');
});

test('two lost transactions do not delay the next change of their key', async () => {
  const { clock, ledger } = busyKey();
  let calls = 0;
  const change = sharedChanges({
    ...ledger,
    change: (id, rule) => (++calls <= 2 ? new Promise(() => {}) : ledger.change(id, rule)),
  });
  const [, , third] = [1, 2, 3].map((answer) => change('id', () => ({ answer })));
  await clock.until(third);
  assert.equal(clock.monotonic(), 100);
});
