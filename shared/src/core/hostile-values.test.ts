/** A publisher chooses these texts, so no text may make a reader crash or hang. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runInNewContext } from 'node:vm';
import fc from 'fast-check';
import { importCroner } from '../cron/croner.ts';
import { cronSpecOf, parseScheduleCron } from '../cron/schedule-cron.ts';
import { byDepth, SEED } from '../fixtures/depth.ts';
import * as readers from './printed-values.ts';

/** Unlike a test's timeout, this one interrupts a pattern that backtracks. */
const search = (property, numRuns) =>
  runInNewContext('run()', { run: () => fc.assert(property, { seed: SEED, numRuns }) }, { timeout: 120_000 });

test('no text makes a reader of printed values throw or hang', () => {
  const tokens = fc.constantFrom(
    ...'0|9|19|.|-|+|e|e-99|e99|:|P|T|D|M|S|h|m|s| |(|[|\ud800|1.5s|PT5M|2030-01-31T08:00|Thu Jan 31 2030 08:00 GMT'.split(
      '|',
    ),
  );
  const runs = fc.tuple(tokens, fc.constantFrom(1, 1, 1, 2, 20, 120, 5_000));
  const property = fc.property(fc.array(runs, { maxLength: 6 }), (parts) => {
    const text = parts.map(([token, count]) => token.repeat(count)).join('');
    for (const read of Object.values(readers)) {
      const value = read(text);
      assert.ok(typeof value !== 'number' || Number.isSafeInteger(value));
    }
  });
  search(property, byDepth(1_000, 100_000));
});

test('a long or impossible cron expression is read or rejected within a second of CPU time', async () => {
  const croner = await importCroner();
  const piece = fc.constantFrom(...'*|?|1|1-5|5-2|*/2|1,3|L|LW|15W|1#2|+1|MON|TZ=|@daily|,|-| |"'.split('|'));
  const long = fc
    .tuple(piece, fc.constantFrom('', ',', ' '), fc.nat(4))
    .map(([text, separator, index]) =>
      ['*', '*', '*', '*', '*'].with(index, ''.padEnd(10_000, text + separator) + text).join(' '),
    );
  const impossible = fc.constantFrom('* * 31 2,4,6,9,11 *', '* * 1 * +1#5', '* * 29 2 +1', '* * 31W 2 *');
  const property = fc.property(fc.oneof(long, impossible), (scheduleCron) => {
    const start = process.cpuUsage();
    try {
      const spec = cronSpecOf({ scheduleKey: 'k', scheduleCron, scheduleTimeZone: 'Europe/Warsaw' });
      parseScheduleCron(croner, spec).after(Date.UTC(2030, 2, 31));
    } catch (error) {
      assert.equal(error.code, 'INVALID_ATTRIBUTE');
    }
    assert.ok(process.cpuUsage(start).user < 1_000_000);
  });
  search(property, byDepth(50, 1_500));
});
