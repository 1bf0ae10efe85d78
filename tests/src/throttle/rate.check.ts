/** Runs a throttle of 10 a second in three processes, in real time. It needs Redis and an idle machine. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { PubSub } from '@google-cloud/pubsub';
import { until } from 'pubsub-guarantees-emulator';
import { startDev } from '../app/dev-stack.ts';

const MESSAGES = 600;

type Line = Readonly<{ isReady?: true; problem?: string; account?: string; id: number; atMs: number }>;

for (const store of ['firestore', 'redis']) {
  test(`${MESSAGES} messages run at 10 a second with the records in ${store}`, async (t) => {
    const dev = await startDev(`
stores: { redis: {} }
subscribers:
  sync: { topic: contacts, once: true, store: ${store}, throttle: { key: body:/account, limit: 10, per: 1s } }
`);
    Object.assign(process.env, dev.environment);
    const pubsub = new PubSub({ projectId: 'demo-project' });
    t.after(async () => {
      await pubsub.close();
      await dev.close();
    });
    // Each task ends in one message on the return topic.
    const [observer] = await pubsub.topic('sync-return').createSubscription('observer');
    const tasksById = new Map<number, number>();
    observer.on('message', (message) => {
      const { id } = JSON.parse(message.data.toString()) as Line;
      tasksById.set(id, (tasksById.get(id) ?? 0) + 1);
      message.ack();
    });
    const programs = [1, 2, 3].map(() => dev.run(join(import.meta.dirname, 'rate-program.ts')));
    const lines = () =>
      programs.flatMap((program) => program.lines().map((line) => JSON.parse(line) as Line));
    const startsOf = (account: string) => lines().filter((line) => line.account === account);
    await until(() => lines().filter(({ isReady }) => isReady).length === programs.length);

    const topic = pubsub.topic('contacts');
    const publish = (account: string, id: number) => topic.publishMessage({ json: { account, id } });
    await Promise.all(Array.from({ length: MESSAGES }, (_, id) => publish('busy', id)));
    await setTimeout(20_000);
    const quietPublishedMs = Date.now();
    await publish('quiet', -1);
    for (let second = 0; second < 120 && startsOf('busy').length < MESSAGES; second += 1)
      await setTimeout(1_000);
    await setTimeout(2_000);
    await observer.close();

    const timesMs = startsOf('busy')
      .map(({ atMs }) => atMs)
      .toSorted((a, b) => a - b);
    const busiest = (periodMs: number): number =>
      Math.max(
        ...timesMs.map((fromMs) => timesMs.filter((ms) => ms >= fromMs && ms < fromMs + periodMs).length),
      );
    const result = {
      starts: timesMs.length,
      distinct: new Set(startsOf('busy').map(({ id }) => id)).size,
      seconds: (timesMs.at(-1)! - timesMs[0]!) / 1_000,
      busiestSecond: busiest(1_000),
      busiestTenSeconds: busiest(10_000),
      tasks: [...tasksById.values()].reduce((sum, count) => sum + count, 0),
      mostTasks: Math.max(...tasksById.values()),
      quietWaitMs: startsOf('quiet')[0]!.atMs - quietPublishedMs,
      busyProcesses: programs.filter((program) => program.lines().some((line) => line.includes('busy')))
        .length,
      // A receiver logs a warning for every nack.
      problems: lines().flatMap(({ problem }) => problem ?? []),
    };
    t.diagnostic(JSON.stringify(result));
    assert.deepEqual([result.starts, result.distinct, result.busyProcesses], [MESSAGES, MESSAGES, 3]);
    assert.deepEqual(result.problems, []);
    assert.ok(result.mostTasks <= 2 && result.busiestTenSeconds <= 105 && result.quietWaitMs < 2_000);
  });
}
