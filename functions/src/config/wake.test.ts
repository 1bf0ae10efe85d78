import assert from 'node:assert/strict';
import { test } from 'node:test';
import { outboxConfig } from './outbox.ts';
import { wakeConfig } from './wake.ts';

const ALL = {
  WAKE_QUEUE: 'wake',
  TASKS_LOCATION: 'us-central1',
  WAKE_URL: 'https://fifo-123.us-central1.run.app',
  WAKE_SERVICE_ACCOUNT: 'push@p.iam.gserviceaccount.com',
};

test('wake-ups are off unless WAKE_QUEUE is set', () => {
  assert.equal(wakeConfig({}, 'p', true), undefined);
  assert.equal(wakeConfig({ WAKE_QUEUE: '' }, 'p', false), undefined);
});

test("wakeConfig reads the queue, the function's URL and the service account", () => {
  assert.deepEqual(wakeConfig(ALL, 'p', true), {
    queue: 'projects/p/locations/us-central1/queues/wake',
    url: 'https://fifo-123.us-central1.run.app',
    serviceAccount: 'push@p.iam.gserviceaccount.com',
  });
  const local = { ...ALL, CLOUD_TASKS_EMULATOR_HOST: '127.0.0.1:7', WAKE_URL: 'http://127.0.0.1:8/' };
  assert.equal(wakeConfig(local, 'p', true)?.url, 'http://127.0.0.1:8/');
});

test('wakeConfig rejects a missing, invalid or ineffective variable and names it', () => {
  const { WAKE_QUEUE: _, ...withoutQueue } = ALL;
  const wrong: [object, boolean, RegExp][] = [
    [withoutQueue, true, /^WAKE_URL is "https.*\. Expected: no value, unless WAKE_QUEUE is set/],
    [ALL, false, /^WAKE_QUEUE is "wake"\. Expected: no value, except in a fifo or pipeline function/],
    [{ ...ALL, TASKS_LOCATION: '' }, true, /^TASKS_LOCATION is not set\. Expected: .*WAKE_QUEUE/],
    [{ ...ALL, WAKE_QUEUE: 'a/b' }, true, /^WAKE_QUEUE is "a\/b"\. Expected: a queue ID/],
    [{ ...ALL, WAKE_URL: '' }, true, /^WAKE_URL is not set\. Expected: the https URL/],
    [{ ...ALL, WAKE_URL: 'fifo' }, true, /^WAKE_URL is "fifo"\. Expected/],
    [{ ...ALL, WAKE_URL: 'https://host/fifo' }, true, /^WAKE_URL is .*\. Expected: .* without a path/],
    [
      { ...ALL, WAKE_SERVICE_ACCOUNT: '' },
      true,
      /^WAKE_SERVICE_ACCOUNT is not set\. Expected: the email address/,
    ],
    [{ ...ALL, WAKE_SERVICE_ACCOUNT: 'me' }, true, /^WAKE_SERVICE_ACCOUNT is "me"\. Expected/],
  ];
  for (const [environment, hasStreams, message] of wrong) {
    assert.throws(() => wakeConfig(environment as Record<string, string>, 'p', hasStreams), { message });
  }
});

test('the outbox is off by default, and its other variables are rejected while they have no effect', () => {
  assert.deepEqual(outboxConfig({}, false), { isOn: false });
  assert.deepEqual(outboxConfig({ OUTBOX: 'on', COUNTER_SCOPE: 'orders' }, false), {
    isOn: true,
    counterScope: 'orders',
  });
  assert.deepEqual(outboxConfig({ COUNTER_SCOPE: 'orders' }, true), { isOn: false, counterScope: 'orders' });
  assert.deepEqual(outboxConfig({ OUTBOX: 'on', OUTBOX_SHARDS: '32' }, false), { isOn: true, shards: 32 });
  for (const value of ['0', '257', '1.5', 'x'])
    assert.throws(() => outboxConfig({ OUTBOX: 'on', OUTBOX_SHARDS: value }, false), /from 1 to 256/);
  assert.throws(() => outboxConfig({ OUTBOX_SHARDS: '32' }, false), /Expected: no value, unless OUTBOX=on/);
  assert.throws(() => outboxConfig({ OUTBOX: 'yes' }, false), /OUTBOX is "yes"\. Expected: off or on/);
  assert.throws(
    () => outboxConfig({ COUNTER_SCOPE: 'orders' }, false),
    /COUNTER_SCOPE is "orders"\. Expected: no value, unless OUTBOX=on or ORDER_START=counter/,
  );
});
