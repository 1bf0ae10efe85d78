/** Tests the start of a recurring schedule, in virtual time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { prepareForRetry } from '#shared/desk/dead-letters/resend-message.ts';
import { play, reasonOf, START } from './play.ts';

const HOUR_MS = 3_600_000;
const HOURLY = { scheduleKey: 'k', scheduleCron: '0 * * * *' };

type Stage = ReturnType<typeof play>;
type Times = Readonly<Record<string, string>>;

const at = (hours: number): string => new Date(START + hours * HOUR_MS).toISOString();
const hoursOf = ({ publishedAt }: Stage): number[] => publishedAt.map((ms) => (ms - START) / HOUR_MS);

const ROUTES: Readonly<Record<string, (stage: Stage, times: Times) => Promise<unknown>>> = {
  'a message': (stage, times) => stage.deliver(stage.message({ ...HOURLY, ...times })),
  'a transaction': async ({ memory, schedules }, times) => {
    const parts = { data: 'hello', scheduleCron: HOURLY.scheduleCron, ...times };
    await (await memory.transact((tx) => schedules.put(tx, 'k', parts))).afterCommit();
  },
};

/** The requests are 90 minutes apart. The last column has the hours of the occurrences in the first five hours. */
const CASES: readonly (readonly [string, readonly Times[], readonly number[]])[] = [
  ['an occurrence at exactly the start is delivered', [{ deliverAt: at(3) }], [3, 4, 5]],
  ['a start at the publish time includes that time', [{ deliverAt: at(0) }], [0, 1, 2, 3, 4, 5]],
  ['a start between two cron times waits for the second', [{ delay: '181m' }], [4, 5]],
  ['a past start makes up no occurrence', [{ deliverAt: at(-3) }], [1, 2, 3, 4, 5]],
  [
    'the same deliverAt changes nothing',
    Array.from({ length: 3 }, () => ({ deliverAt: at(2) })),
    [2, 3, 4, 5],
  ],
  ['the same delay changes nothing', Array.from({ length: 3 }, () => ({ delay: '2h' })), [2, 3, 4, 5]],
  ['a shorter delay brings the start forward', [{ delay: '1d' }, { delay: '1h' }], [3, 4, 5]],
  ['a later deliverAt pauses a running schedule', [{}, { deliverAt: at(4) }], [1, 4, 5]],
  ['a request without a start removes the start', [{ deliverAt: at(24) }, {}], [2, 3, 4, 5]],
  ['a start after the end cancels the key', [{}, { deliverAt: at(4), scheduleUntil: at(3) }], [1]],
  [
    'a repeated delay that passes the end keeps the remaining occurrences',
    Array.from({ length: 3 }, () => ({ delay: '2h', scheduleUntil: at(4) })),
    [2, 3, 4],
  ],
];

for (const [route, set] of Object.entries(ROUTES)) {
  for (const [title, requests, expected] of CASES) {
    test(`in ${route}, ${title}`, async () => {
      const stage = play();
      for (const times of requests) {
        await set(stage, times);
        await stage.clock.advance(1.5 * HOUR_MS);
      }
      await stage.clock.advance(START + 5.5 * HOUR_MS - stage.clock.now());
      assert.deepEqual(hoursOf(stage), expected);
    });
  }

  test(`in ${route}, a start can lie beyond the queue's 30 days`, async () => {
    const stage = play();
    for (let count = 0; count < 2; count += 1) {
      await set(stage, { deliverAt: at(2_000) });
      await stage.clock.advance(1_000.5 * HOUR_MS);
    }
    assert.deepEqual(hoursOf(stage), [2_000, 2_001]);
  });
}

for (const [title, isRunning, expected] of [
  ['starts a new schedule at its original time', false, [3, 4]],
  ['does not pause a running schedule', true, [1, 2, 3, 4]],
] as const) {
  test(`Desk's retry of a request with a delay ${title}`, async () => {
    const stage = play();
    if (isRunning) await stage.deliver(stage.message(HOURLY));
    await stage.clock.advance(0.5 * HOUR_MS);
    const request = stage.message({ ...HOURLY, delay: '2h', originPublishTime: at(0.5) });
    await stage.clock.advance(HOUR_MS);
    const { attributes } = prepareForRetry(request, { delay: 'original' }, false);
    assert.equal(reasonOf(await stage.deliver(stage.message(attributes))), 'scheduled');
    await stage.clock.advance(3 * HOUR_MS);
    assert.deepEqual(hoursOf(stage), expected);
  });
}

test('put rejects a cancellation beside scheduleCron', async () => {
  const { memory, schedules } = play();
  const parts = { data: 'x', scheduleCron: '@daily', attributes: { cancel: 'true' } };
  await assert.rejects(
    memory.transact((tx) => schedules.put(tx, 'k', parts)),
    /cannot have scheduleKey, cancel or sequence/,
  );
});
