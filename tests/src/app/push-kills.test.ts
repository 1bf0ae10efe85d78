/**
 * Runs every guarantee by push, on instances that have no CPU between requests and that are killed during them.
 * The full run pushes 2,240 messages.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { Firestore } from '@google-cloud/firestore';
import { guarantees } from 'pubsub-guarantees/app';
import { until } from 'pubsub-guarantees-emulator';
import { byDepth, fullOnly } from '#shared/fixtures/depth.ts';
import { Platform, type PlatformOptions } from './push-platform.ts';
import { startPushStack } from './push-stack.ts';
import {
  checkEffects,
  type Effect,
  publishWorkload,
  SERVICE,
  SUBSCRIBERS,
  type Workload,
  type WorkloadOptions,
} from './push-workload.ts';
import { stackState } from './suite.ts';

// A lease that a clock move ends uses a delivery attempt, as in Pub/Sub.
process.env['TEST_COUNT_ALL_ATTEMPTS'] = '1';

const UNITS = byDepth(2, 40);
const PROGRAM = join(import.meta.dirname, 'push-program.ts');
const MAX_CLOCK_STEPS = 40;

async function start(t: TestContext, config: string, faults: Pick<PlatformOptions, 'whenIdle' | 'whenBusy'>) {
  const program = [PROGRAM];
  const environment = () => stack.current().serviceEnvironment('worker');
  const platform = new Platform({ program, environment, ...faults });
  const stack = await startPushStack(config, await platform.listen());
  const effectsFile = join(stack.folder, 'effects');
  writeFileSync(effectsFile, '');
  program.push(effectsFile);
  stack.become('publisher');
  stack.current().clock.freeze();
  const firestore = new Firestore({ projectId: 'demo-project', databaseId: 'pubsub-guarantees' });
  const app = guarantees({ firestore });
  t.after(async () => {
    await Promise.all([platform.close(), app.close()]);
    await firestore.terminate();
    await stack.close();
  });
  const effects = (): Effect[] =>
    readFileSync(effectsFile, 'utf8')
      .split('\n')
      .slice(0, -1)
      .map((line) => JSON.parse(line));
  const rowIds = async () =>
    (await firestore.collection('rows').get()).docs.map((row) => String(row.get('id')));
  const workloads: Workload[] = [];
  const nowMs = stack.current().clock.now();
  const stackStats = async () =>
    (await (await fetch(`${stack.current().addresses.control}/state`)).json()).pubsub;
  const untilIdle = () =>
    until(async () => platform.isIdle() && (await stackStats()).outstanding === 0, 'the last response', 25);
  /**
   * A move stops at every redelivery, and one that meets a killed instance's claim waits for it in real time. With the
   * pushes held, the leases expire first, and the due messages share their cold starts.
   */
  const advanceBetweenPushes = async (): Promise<void> => {
    const { clock, pushHolds, urls } = stack.current();
    const origin = urls().services['worker'] ?? '';
    await untilIdle();
    await pushHolds.hold(origin);
    await untilIdle();
    await clock.advance(5 * 60_000);
    pushHolds.release(origin);
    await untilIdle();
    // Runs the sweeps.
    await clock.advance(0);
  };
  return {
    platform,
    stack,
    program,
    effects,
    async publish(options: Omit<WorkloadOptions, 'nowMs'>) {
      const workload = await publishWorkload(app, { ...options, nowMs });
      if (options.isRepeat !== true) workloads.push(workload);
    },
    /** Moves the clock until no message or task is left, and checks all workloads. A dead letter stays in a backlog. */
    async finish(advance: () => Promise<unknown> = advanceBetweenPushes) {
      const effectIds = workloads.flatMap((each) => each.effectIds);
      for (let step = 0; step < MAX_CLOCK_STEPS; step += 1) {
        await advance();
        const { unacked, tasks } = await stackState();
        if (unacked + tasks === 0 && new Set(effects().map(({ id }) => id)).size >= effectIds.length) break;
      }
      const repeats = checkEffects(effects(), effectIds, platform.interruptedPids);
      assert.deepEqual((await rowIds()).toSorted(), workloads.flatMap((each) => each.rowIds).toSorted());
      assert.deepEqual(await stackState(), { unacked: 0, tasks: 0 });
      assert.ok(
        (await firestore.collection('pubsub-guarantees-dead-letters').get()).empty,
        'no dead letters',
      );
      const messages = workloads.reduce((sum, { messageCount }) => sum + messageCount, 0);
      t.diagnostic(JSON.stringify({ messages, repeats, ...platform.counts }));
    },
  };
}

test('no message is lost, early or out of order if instances are frozen, killed and terminated', async (t) => {
  // Each kill uses one of the 20 delivery attempts of every open request, so their number is limited.
  const busyInterval = 20 * UNITS;
  const run = await start(t, SUBSCRIBERS + SERVICE, {
    whenIdle: (count) => (count % 5 === 2 ? 'SIGKILL' : 'SIGSTOP'),
    whenBusy: (count) =>
      count % busyInterval === 0 && count <= busyInterval * Math.min(UNITS + 1, 9)
        ? count % (3 * busyInterval) === 0
          ? 'SIGTERM'
          : 'SIGKILL'
        : undefined,
  });
  await run.publish({ name: 'a', units: UNITS, hasFailures: true });
  await run.finish();
  assert.ok(
    Object.values(run.platform.counts).every((count) => count > 0),
    JSON.stringify(run.platform.counts),
  );
});

test('no message is repeated if every idle instance is killed', fullOnly, async (t) => {
  const run = await start(t, SUBSCRIBERS + SERVICE, { whenIdle: () => 'SIGKILL', whenBusy: () => undefined });
  await run.publish({ name: 'a', units: UNITS, hasFailures: true });
  await run.finish();
});

test('a subscriber keeps its backlog and records when it changes from pull to push and back', async (t) => {
  const run = await start(t, SUBSCRIBERS, { whenIdle: () => 'SIGSTOP', whenBusy: () => undefined });
  const { stack, effects } = run;
  const pullBacklog = async (): Promise<void> => {
    const env = { ...process.env, ...stack.current().environment };
    const worker = spawn(process.execPath, ['--conditions=source', ...run.program], { env, stdio: 'ignore' });
    const exited = once(worker, 'exit');
    await until(async () => (await stackState()).unacked === 0, 'an empty backlog', 25).finally(() =>
      worker.kill(),
    );
    await exited;
  };
  const publishBacklog = async (name: string, earlierNames: readonly string[]): Promise<void> => {
    await run.publish({ name, units: 1 });
    for (const earlierName of earlierNames)
      await run.publish({ name: earlierName, units: 1, isRepeat: true });
  };

  await publishBacklog('a', []);
  await pullBacklog();
  await publishBacklog('b', ['a']);
  const pulledCount = effects().length;
  await stack.reload(SUBSCRIBERS + SERVICE);
  // Some delayed messages of both workloads are due now, and the others after the change back.
  await stack.current().clock.advance(22 * 60_000);
  assert.ok(
    effects()
      .slice(pulledCount)
      .some(({ id }) => id === 'later-a-0'),
  );
  await stack.reload(SUBSCRIBERS);
  await publishBacklog('c', ['a', 'b']);
  await run.finish(() =>
    stack
      .current()
      .clock.advance(35 * 60_000)
      .then(pullBacklog),
  );
});
