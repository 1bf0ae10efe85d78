import assert from 'node:assert/strict';
import { test } from 'node:test';
import { delay } from '../delay/delay.ts';
import { policyConsumer } from '../fixtures/policy-consumer.ts';
import { checkRecurrences } from '../jobs/recurrence.ts';
import { outgoing } from '../publish/compose-message.ts';
import { memoryLedger, memoryTasks } from '../testing/index.ts';

const AWS_ADVICE = /from AWS, remove the year/;

/** The expression, the time zone and the remedy. */
const AMBIGUOUS = [
  ['0 10 * * ? *', undefined, AWS_ADVICE],
  ['0 9 ? * 2 *', undefined, AWS_ADVICE],
  ['15 10 * * ? *', undefined, AWS_ADVICE],
  ['0 18 ? * MON-FRI *', undefined, AWS_ADVICE],
  ['0 10 * * ? 2030', undefined, AWS_ADVICE],
  ['cron(0 10 * * ? *)', undefined, AWS_ADVICE],
  ['@daily', 'BST', /"BST".*Area\/City.*Asia\/Dhaka/],
  ['@daily', 'est', /"est".*Area\/City/],
  ['TZ=AST @daily', undefined, /AST.*Area\/City.*America\/Anchorage/],
] as const;

const UNAMBIGUOUS = [
  ...['0 0 9 ? * MON', '0 0 9 1 * ?', '0 10 * * ?', '0 9 ? * MON'].map((cron) => [cron, undefined]),
  ...['utc', 'GMT', 'CET', 'JST', 'HST', 'EAT', 'Japan', '+01:00'].map((zone) => ['@daily', zone]),
];

const attributesOf = (scheduleCron, scheduleTimeZone) => ({
  scheduleKey: 'k',
  scheduleCron,
  ...(scheduleTimeZone && { scheduleTimeZone }),
});

const checkJob = (cron, timeZone) =>
  checkRecurrences('recurring', {
    report: { role: 'r', kind: 'k', payload: 1, cron, ...(timeZone && { timeZone }) },
  });

const scheduler = () =>
  policyConsumer(({ clock }) => ({
    later: delay(memoryTasks({ clock }), {
      clock,
      topic: 'projects/p/topics/return',
      ledger: memoryLedger({ clock }),
    }),
  }));

for (const [cron, timeZone, message] of AMBIGUOUS)
  test(`a publisher, a consumer and a job worker reject "${cron}" in ${timeZone ?? 'the default zone'}`, async () => {
    const attributes = attributesOf(cron, timeZone);
    for (const parts of [attributes, { attributes }])
      assert.throws(() => outgoing('t', parts), { code: 'INVALID_ATTRIBUTE', message });
    assert.throws(() => checkJob(cron, timeZone), { code: 'INVALID_OPTION', message });
    const { send, published } = scheduler();
    assert.equal(await send('x', { attributes }), 'INVALID_ATTRIBUTE');
    assert.equal(published.length, 1);
    assert.match(published[0]!.attributes['deadLetterError']!, message);
  });

test('a schedule with one meaning is accepted everywhere', async () => {
  for (const [cron, timeZone] of UNAMBIGUOUS) {
    checkJob(cron, timeZone);
    const { attributes } = outgoing('t', attributesOf(cron, timeZone));
    assert.equal(await scheduler().send('x', { attributes }), 'scheduled');
  }
});

test('an error quotes the expression as it was given, and names AWS only if the expression fits', () => {
  assert.throws(() => outgoing('t', attributesOf('0 10 * * ? *', undefined)), /is "0 10 \* \* \? \*"/);
  assert.throws(
    () => outgoing('t', attributesOf('15 0 10 * * ?', undefined)),
    (error: Error) => !error.message.includes('AWS'),
  );
});
