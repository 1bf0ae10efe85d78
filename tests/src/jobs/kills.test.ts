/** Kills workers and the database. Every job whose enqueue was acknowledged must complete with exactly one effect. */
import assert from 'node:assert/strict';
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { until } from 'pubsub-guarantees-emulator';
import { end, heard } from '../support/child-processes.ts';
import { byDepth } from '#shared/fixtures/depth.ts';
import { DATABASES } from './killed-databases.ts';

/** The gate kills few processes, because each kill needs a process start. */
const KILLS = byDepth(3, 50);
/** The minimum number of jobs. Enqueuing continues until the last kill, so that each kill interrupts work. */
const JOBS = KILLS * 30;
/** Limits the pending jobs, so that a slow machine does not need a long time to drain them at the end. */
const BACKLOG = 40;
/** The number of concurrent enqueues. */
const AT_ONCE = 10;
const WORKERS = 3;
const EVERY_MS = 700;

for (const { name, skip, open } of DATABASES) {
  test(`T28: no job is lost or has two effects after ${KILLS} worker kills and one kill of ${name}`, {
    skip,
  }, async (t) => {
    const database = await open();
    const { server, store, task } = database;
    const children = new Set<ChildProcess>();
    t.after(async () => {
      await Promise.all([...children].map(end));
      await database.close();
    });

    const acknowledged = new Map<number, string>();
    let [unknown, repeated] = [0, 0];
    const enqueue = async (number: number): Promise<void> => {
      const job = {
        role: 'r',
        kind: 'effect',
        payload: { number },
        key: `job ${number}`,
        maxAttempts: 1_000,
      };
      while (!acknowledged.has(number)) {
        try {
          const [answer] = await database.enqueue(job);
          assert.ok(answer !== undefined && answer.kind !== 'conflict');
          if (answer.kind === 'repeated') repeated += 1;
          acknowledged.set(number, answer.id);
        } catch (error) {
          if (error instanceof assert.AssertionError) throw error;
          // The commit may have succeeded. If so, the job's key makes the retry return `repeated`.
          unknown += 1;
          await pause(100);
        }
      }
    };
    const start = async (): Promise<ChildProcess> => {
      const child = fork(new URL('./killed-worker.ts', import.meta.url), [JSON.stringify(task)], {
        stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      });
      children.add(child);
      await heard(child);
      return child;
    };

    const workers = await Promise.all(Array.from({ length: WORKERS }, start));
    let isOver = false;
    let jobs = 0;
    const enqueuing = (async () => {
      while (jobs < JOBS || !isOver) {
        // If the database is down, assumes an empty backlog, so that enqueuing continues.
        const { ready, running } = await store.look().catch(() => ({ ready: 0, running: 0 }));
        const room = Math.min(AT_ONCE, BACKLOG - ready - running);
        await Promise.all(Array.from({ length: room }, () => enqueue((jobs += 1))));
        await pause(EVERY_MS / 10);
      }
    })();
    /** Waits until a job is running, so that the next kill interrupts work. */
    const working = (): Promise<unknown> =>
      until(
        () =>
          store.look().then(
            ({ running }) => running,
            () => 0,
          ),
        'a job runs',
      );
    for (let kill = 1; kill <= KILLS; kill += 1) {
      await pause(EVERY_MS);
      await working();
      const victim = workers.shift();
      const next = start();
      if (victim !== undefined) await end(victim);
      workers.push(await next);
      if (kill !== Math.ceil(KILLS / 2)) continue;
      await working();
      await server.kill();
      await pause(EVERY_MS);
      await server.restart();
    }
    isOver = true;
    await enqueuing;

    let relaunched = 0;
    // Waits until all jobs are done. A job is marked as dead after three kills interrupt it, so the loop relaunches
    // dead jobs, as an operator would.
    while ((await database.open()) > 0) {
      const { items } = await store.dead({ limit: 100 });
      relaunched += await store.relaunch(items.map(({ id }) => id));
      await pause(100);
    }
    // The surviving workers shut down gracefully.
    for (const worker of workers) {
      const exited = once(worker, 'exit');
      worker.kill('SIGTERM');
      await exited;
    }

    const [ends, effects] = [await database.ends(), await database.effects()];
    const again = ends.filter(({ attempts }) => attempts > 1).length;
    t.diagnostic(
      `${jobs} jobs, ${KILLS} kills, ${unknown} enqueues of unknown outcome (${repeated} repeats), ${again} jobs run again, ` +
        `${relaunched} dead and relaunched, ${ends.length} done, ${effects.length} effects`,
    );
    const ids = [...new Set(acknowledged.values())].toSorted();
    assert.equal(ids.length, jobs);
    assert.deepEqual(ends.map(({ id }) => id).toSorted(), ids, 'each job is done once');
    assert.deepEqual(effects.map(({ id }) => id).toSorted(), ids, 'with one effect');
    assert.ok(again > 0, 'a run was killed');
  });
}
