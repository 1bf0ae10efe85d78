/** Tests the warning about a cancellation that arrives after its message was delivered. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Log, silent } from '#shared/core/log.ts';
import { importCroner } from '#shared/cron/croner.ts';
import { play, START } from './play.ts';

// Virtual time does not wait for an import.
await importCroner();

const MINUTE_MS = 60_000;
const CASES = [
  { title: 'was published in time', minute: 5, events: ['cancellation_late'] },
  { title: 'was published after the due time', minute: 11, events: [] },
  { title: 'is older than the schedule', minute: -1, events: [] },
  { title: 'copies the attributes of the delivered message', minute: 11, isCopy: true, events: [] },
];

for (const timing of [{ delay: '10m' }, { scheduleCron: '*/10 * * * *' }]) {
  for (const { title, minute, isCopy, events } of CASES) {
    test(`with ${Object.keys(timing).join()}, a late cancellation that ${title} logs ${events[0] ?? 'no warning'}`, async () => {
      const { clock, deliver, handle, message, target } = play();
      await deliver(message({ scheduleKey: 'cart', ...timing }));
      await clock.advance(15 * MINUTE_MS);
      assert.equal(target.published.length, 1);

      const logged: unknown[] = [];
      const log: Log = { ...silent, warn: (_text, fields) => void logged.push(fields?.['event']) };
      const cancellation = message({
        ...(isCopy && target.published[0]?.attributes),
        scheduleKey: 'cart',
        cancel: 'true',
      });
      await clock.until(
        handle({ ...cancellation, publishTime: new Date(START + minute * MINUTE_MS) }, { log }),
      );
      assert.deepEqual(logged, events);
    });
  }
}
