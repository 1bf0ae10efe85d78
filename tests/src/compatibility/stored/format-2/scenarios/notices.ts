/** Notices of changes that a consumer has yet to receive, and recurring schedules that have yet to start. */
import assert from 'node:assert/strict';
import { silent } from 'pubsub-guarantees';
import { deadLettering } from 'pubsub-guarantees/dead-letters';
import type { Task } from 'pubsub-guarantees/tasks';
import type * as Republish from '#shared/delay/republish.ts';
import type * as Entries from '#shared/schedules/entry.ts';
import type * as Notices from '#shared/schedules/notices.ts';
import {
  CONSUMER,
  importSource,
  message,
  type Run,
  type Scenario,
  SOURCE,
  textOf,
  topic,
} from '../scenario.ts';
import { connect, type Stores } from './delays.ts';

const DAY_MS = 86_400_000;
const DAILY = { scheduleCron: '0 9 * * *' };
const FROM_THIRD_DAY = { ...DAILY, deliverAt: '2026-01-03T00:00:00Z' };

/** Runs the tasks that are due after one more day, and returns the data of the published messages. */
async function runDay(stores: Stores, run: Run, tasks: readonly Task[]): Promise<string[]> {
  const { clock, publisher, queue } = run;
  // Only a deployment's republisher reads notices.
  const { createRepublish } = await importSource<typeof Republish>('delay/republish.ts');
  const dispatch = createRepublish(
    { publisher, queue, deadLetters: deadLettering(publisher, topic('dead')) },
    { clock, log: silent, ledger: connect(stores, run).ledger, allowedTopics: [topic('events')] },
    0,
  );
  const before = publisher.published.length;
  stores.advance(DAY_MS);
  for (const task of [...tasks, ...queue.created])
    if (task.scheduleTimeMs <= clock.now())
      assert((await dispatch({ body: task.body, etaMs: task.scheduleTimeMs })).status < 300);
  return publisher.published.slice(before).map(textOf).toSorted();
}

export const noticesScenario: Scenario<Stores> = {
  name: 'notices',
  outcome: 'a notice holds a canceled, moved or postponed schedule, unless it was withdrawn',
  sinceFormat: 19,

  async write(stores, run) {
    const { entryId } = await importSource<typeof Entries>('schedules/entry.ts');
    const { noticeOf, withdrawalOf } = await importSource<typeof Notices>('schedules/notices.ts');
    const { ledger, request } = connect(stores, run);
    const changes = {
      canceled: { cancel: 'true' },
      moved: { delay: '2d' },
      withdrawn: { cancel: 'true' },
      postponed: { ...FROM_THIRD_DAY, scheduleUntil: '2026-02-01T00:00:00Z' },
    };
    for (const [key, attributes] of Object.entries(changes)) {
      await request(key, { scheduleKey: key, ...(key === 'postponed' ? DAILY : { delay: '1h' }) });
      stores.advance(1_000);
      const id = entryId({ consumer: CONSUMER, source: SOURCE, key });
      const change = message(run, 'change', { scheduleKey: key, ...attributes });
      await ledger.addNotice?.(id, await noticeOf(change));
      if (key === 'withdrawn') await ledger.addNotice?.(id, withdrawalOf(change));
    }
  },

  resume: async (stores, run, { tasks }) => assert.deepEqual(await runDay(stores, run, tasks), ['withdrawn']),
};

export const laterStartsScenario: Scenario<Stores> = {
  name: 'later-starts',
  outcome: 'a recurring schedule has no occurrence before its start',
  sinceFormat: 19,

  write: (stores, run) =>
    connect(stores, run).request('report', { scheduleKey: 'report', ...FROM_THIRD_DAY }),

  async resume(stores, run, { tasks }) {
    for (const expected of [[], [], ['report'], ['report']])
      assert.deepEqual(await runDay(stores, run, tasks), expected);
  },
};
