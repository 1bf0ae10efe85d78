/**
 * Benchmarks the Postgres job queue. It compares throughput with graphile-worker and pg-boss. It also measures claims
 * from a small queue next to a large one, claims during a long transaction, lease renewals, enqueues and recovery from
 * a worker crash. Each ratio is the median of five rounds, with both implementations measured in the same run.
 */
import { limits } from '../limits.ts';
import { enqueues } from './enqueues.ts';
import { openGround, type Print } from './postgres-setup.ts';
import { oldSnapshot } from './old-snapshot.ts';
import { comparePgBoss } from './pg-boss.ts';
import { rareRole } from './rare-role.ts';
import { renewals } from './renewals.ts';
import { takeOver } from './take-over.ts';
import { throughput } from './throughput.ts';

const JOBS = 20_000;
const READY_ROWS = 1_000_000;
const DEAD_ROWS = 100_000;
const RENEWALS = 100;
const COMMITS = 2_000;

/** `size` scales the workload. The targets apply to size 1. */
export async function jobsBench(print: Print, size: number): Promise<object> {
  const of = (whole: number): number => Math.max(1, Math.round(whole * size));
  const ground = await openGround(print);
  if (ground === undefined) return { skipped: 'postgres' };
  try {
    print(`Postgres ${ground.version}, commits to disk, 20 connections${size === 1 ? '' : `; size ${size}`}`);
    const { atLeast, atMost, missed } = limits(print);
    print(`${of(JOBS)} trivial jobs:`);
    const speed = await throughput(ground, print, of(JOBS));
    print(`       10 handlers ÷ graphile-worker as it is by default with 10: ${speed.byDefault.ratio}`);
    atLeast('10 handlers ÷ 10 that claim one each, by hand', speed.overByHand.ratio, 1.5);
    atLeast('200 in hand ÷ graphile-worker with 100 and a local queue of 200', speed.inHand.ratio, 1);
    print(`       200 in hand ÷ the same with completions in batches: ${speed.inHandOverBatches.ratio}`);
    const pgBoss = await comparePgBoss(ground, print, of(JOBS));
    print(`one job of a rare role behind ${of(READY_ROWS)} of another:`);
    const rare = await rareRole(ground, print, of(READY_ROWS));
    atLeast('a claim with role = any ÷ a claim by levels', rare.order.ratio, 30);
    print(`       the same where the index has the role too: ${rare.orderAndRole.ratio}`);
    atMost('blocks that a claim of 10 reads, over 20 levels', rare.blocks, 400);
    print(`${of(DEAD_ROWS)} jobs worked under a held snapshot:`);
    const snapshot = await oldSnapshot(ground, print, of(DEAD_ROWS));
    atMost('a claim behind dead rows ÷ one without', snapshot.ratio, 2);
    print('renewals:');
    const renewed = await renewals(ground, print, Math.max(10, of(RENEWALS)));
    atLeast('renewals that are HOT, in percent', renewed.percent, 90);
    print('enqueues:');
    const enqueued = await enqueues(ground, print, of(COMMITS));
    atLeast('commits with wake-ups ÷ without', enqueued.waking, 0.7);
    print(`       jobs in batches of 1,000 ÷ one by one: ${enqueued.batched}`);
    const takeOverSeconds = await takeOver(ground);
    atMost("seconds from the end of a dead worker's lease to the next run", takeOverSeconds, 2);
    return {
      postgres: ground.version,
      size,
      speed,
      pgBoss,
      rare,
      snapshot,
      renewed,
      enqueued,
      takeOverSeconds,
      missed: missed(),
    };
  } finally {
    await ground.close();
  }
}

/** Runs only the comparison with pg-boss. */
export async function pgBossBench(print: Print, size: number): Promise<object> {
  const ground = await openGround(print);
  if (ground === undefined) return { skipped: 'postgres' };
  try {
    const jobs = Math.ceil(JOBS * size);
    print(`Postgres ${ground.version}, commits to disk, ${jobs} trivial jobs a round`);
    return { postgres: ground.version, size, pgBoss: await comparePgBoss(ground, print, jobs) };
  } finally {
    await ground.close();
  }
}
