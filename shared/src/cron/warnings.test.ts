import assert from 'node:assert/strict';
import { test } from 'node:test';
import { memoryLog } from '../fixtures/deliveries.ts';
import { ack } from '../core/outcome.ts';
import { memoryJobs } from '../jobs/memory/index.ts';
import { worker } from '../jobs/worker.ts';
import { outgoing } from '../publish/compose-message.ts';
import { cronSpecOf } from './schedule-cron.ts';
import { warnOfMisleadingCron } from './warnings.ts';

test('each abbreviation is reported once, and other zones are not reported', () => {
  const log = memoryLog();
  for (const timeZone of ['bst', 'BST', 'NST', 'utc', 'GMT', 'Europe/London', 'Japan', '+01:00', 'XYZ'])
    warnOfMisleadingCron({ cron: '@daily', timeZone }, log);
  assert.deepEqual(
    log.lines.map(({ fields }) => fields['timeZone']),
    ['Asia/Dhaka', 'Pacific/Auckland'],
  );
});

test('a job worker warns of an abbreviation in the option or in the prefix', async () => {
  const log = memoryLog();
  const job = { role: 'r', kind: 'k', payload: 1 };
  const recurring = { a: { ...job, cron: '@daily', timeZone: 'BST' }, b: { ...job, cron: 'TZ=AST @daily' } };
  await worker(
    memoryJobs(),
    { r: { runTimeout: '1m', handle: { k: async () => ack() } } },
    { log, recurring },
  ).stop();
  assert.match(
    log.lines.map(({ message }) => message).join(),
    /BST is read as Asia\/Dhaka.*AST is read as America\/Anchorage/,
  );
});

const publishCron = (scheduleCron: string) => outgoing('digests', { scheduleKey: 'k', scheduleCron });

function warningsOf(expressions: readonly string[]): readonly string[] {
  const log = memoryLog();
  for (const cron of expressions) warnOfMisleadingCron(cronSpecOf(publishCron(cron).attributes), log);
  return log.lines.map(({ message }) => message);
}

test('each expression from AWS that is valid with seconds first is reported once', () => {
  const warnings = warningsOf(['0 10 * * ? *', '0 9 ? * 2 *', '0 10 * * ? *']);
  assert.equal(warnings.length, 2);
  assert.match(warnings[0]!, /read as "10 \* \* \? \*".* remove the year/);
});

test("a question mark in a day field is not reported, as in Spring or after the warning's advice", () => {
  assert.deepEqual(warningsOf(['0 0 9 ? * MON', '0 0 9 1 * ?', '0 10 * * ?', '0 9 ? * MON']), []);
});

test('the reports of expressions are limited', () => {
  const expressions = Array.from({ length: 120 }, (_, index) => `${index % 60} * ${index < 60 ? 1 : 2} ? *`);
  assert.equal(warningsOf(expressions).length, 100);
});

test('the error names the year if an expression from AWS is invalid', () => {
  for (const cron of ['15 10 * * ? *', '0 18 ? * MON-FRI *', '0 10 * * ? 2030', 'cron(0 10 * * ? *)'])
    assert.throws(() => publishCron(cron), /from AWS, remove the year/, cron);
  assert.throws(
    () => publishCron('15 0 10 * * ?'),
    (error: Error) => !error.message.includes('AWS'),
  );
});

test('a job worker warns of an expression from AWS', async () => {
  const log = memoryLog();
  const recurring = { report: { role: 'r', kind: 'k', payload: 1, cron: '15 10 * * ? *' } };
  await worker(
    memoryJobs(),
    { r: { runTimeout: '1m', handle: { k: async () => ack() } } },
    { log, recurring },
  ).stop();
  assert.equal(log.lines.filter(({ fields }) => fields['event'] === 'cron_year_field').length, 1);
});
