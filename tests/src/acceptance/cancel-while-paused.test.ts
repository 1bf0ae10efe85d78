import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkPausedCancellation } from './cancel-while-paused.ts';
import { startDelay } from './delay-fixture.ts';
import { WAITS } from './poll.ts';

test("the step that cancels during a pause passes only with the notices of Desk's worker", async (t) => {
  const waits = { ...WAITS };
  t.after(() => Object.assign(WAITS, waits));
  Object.assign(WAITS, { cancelMs: 30_000, settleMs: 1_000 });
  const [withNotices, withoutNotices] = await Promise.all([startDelay(t), startDelay(t)]);
  await withoutNotices.pubsub.subscription('reminders-schedule-changes').delete();
  const [details] = await Promise.all([
    checkPausedCancellation(withNotices, t.signal),
    assert.rejects(
      checkPausedCancellation(withoutNotices, t.signal),
      /arrived while its function was paused/,
    ),
  ]);
  assert.match(details, /was held during the pause/);
});
