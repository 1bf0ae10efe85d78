/** One chaos run: start the cluster, submit jobs while faults are injected, then wait for recovery and collect the evidence. */
import { setTimeout as sleep } from 'node:timers/promises';
import { TransientError } from '#shared/core/errors.ts';
import type { JobStore, NewJob } from '#shared/jobs/index.ts';
import { type Cluster, startCluster } from './cluster.ts';
import { type FaultOptions, injectFaults } from './faults.ts';
import { describeDeath, type Evidence, isExpectedDeath, judge } from './checks.ts';
import type { Closable } from './postgres-pair.ts';
import { jobOf } from './workload.ts';

process.env['METADATA_SERVER_DETECTION'] = 'none';

export type ChaosOptions = FaultOptions &
  Readonly<{
    /**
     * The time allowed after the last fault for all work to complete and for connection counts to return to their
     * baseline.
     */
    recoveryMs: number;
  }>;

const BATCH = 5;
const SUBMIT_EVERY_MS = 1_000;

export async function runChaos(options: ChaosOptions, signal: AbortSignal) {
  const resources: Closable[] = [];
  try {
    const cluster = await startCluster((resource) => (resources.push(resource), resource), options);
    const baseline = await measureBaseline(cluster, options.leaseMs, signal);
    const faultsEnded = new AbortController();
    const [faults, submitted] = await Promise.all([
      injectFaults(cluster, options, signal).finally(() => faultsEnded.abort()),
      submitJobs(cluster, faultsEnded.signal, options.recoveryMs),
    ]);
    const endedMs = performance.now();
    let completedMs: number | undefined;
    let atBaseline: Evidence | undefined;
    const relaunched: string[] = [];
    for (;;) {
      const evidence: Evidence = { ...(await cluster.collectEvidence()), submitted, baseline };
      const elapsedMs = performance.now() - endedMs;
      const { connections, ...work } = judge(evidence);
      const isComplete = Object.values(work).flat().length === 0;
      if (isComplete) completedMs ??= elapsedMs;
      if (connections.length === 0 && elapsedMs >= options.recoveryMs / 2) atBaseline = evidence;
      if ((isComplete && connections.length === 0) || elapsedMs >= options.recoveryMs) {
        // Connection counts vary from second to second. If the work is incomplete, uses the last sample that was at the
        // baseline, so that one high sample is not also reported as a leak.
        const judged = isComplete ? evidence : withConnectionsOf(atBaseline ?? evidence, evidence);
        return { faults, evidence: judged, completedMs, elapsedMs, relaunched };
      }
      relaunched.push(...(await relaunchExpectedDeaths(cluster, evidence)));
      await sleep(1_000, undefined, { signal });
    }
  } finally {
    for (const resource of resources.toReversed()) await resource.close();
  }
}

const withConnectionsOf = (sample: Evidence, evidence: Evidence): Evidence => ({
  ...evidence,
  postgres: { ...evidence.postgres, connections: sample.postgres.connections },
  mongodb: { ...evidence.mongodb, connections: sample.mongodb.connections },
});

/**
 * Relaunches the expected dead jobs, as an operator would, so that their effects must also happen exactly once. Returns
 * their descriptions.
 */
async function relaunchExpectedDeaths({ stores }: Cluster, evidence: Evidence): Promise<string[]> {
  const descriptions: string[] = [];
  for (const name of ['postgres', 'mongodb'] as const) {
    for (const death of evidence[name].dead.filter(isExpectedDeath)) {
      await stores[name].relaunch([death.id]);
      descriptions.push(`${name}: ${describeDeath(death)}`);
    }
  }
  return descriptions;
}

/**
 * Returns the highest connection count of the idle workers. Their pools grow whenever polls and maintenance overlap.
 *
 * The first lease period is not measured. It still includes the startup connections, which a pool closes after one idle
 * lease period. It also lacks some of the MongoDB driver's monitor connections.
 */
async function measureBaseline(
  cluster: Cluster,
  leaseMs: number,
  signal: AbortSignal,
): Promise<Evidence['baseline']> {
  await sleep(leaseMs, undefined, { signal });
  const baseline = { postgres: 0, mongodb: 0 };
  for (let sample = 0; sample < 20; sample += 1) {
    await sleep(leaseMs / 10, undefined, { signal });
    const { postgres, mongodb } = await cluster.countConnections();
    baseline.postgres = Math.max(baseline.postgres, postgres);
    baseline.mongodb = Math.max(baseline.mongodb, mongodb);
  }
  return baseline;
}

/** Submits each job to both databases until both confirm it. Returns the number of the last job. */
async function submitJobs({ stores }: Cluster, stop: AbortSignal, patienceMs: number): Promise<number> {
  const submit = async (store: Pick<JobStore<unknown>, 'submit' | 'wake'>, jobs: readonly NewJob[]) => {
    for (const deadline = performance.now() + patienceMs; ; await sleep(SUBMIT_EVERY_MS)) {
      try {
        await store.submit(jobs);
        return await store.wake('plain');
      } catch (error) {
        if (!(error instanceof TransientError) || performance.now() > deadline) throw error;
      }
    }
  };
  let last = 0;
  while (!stop.aborted) {
    const jobs = Array.from({ length: BATCH }, () => jobOf((last += 1)));
    await Promise.all([submit(stores.postgres, jobs), submit(stores.mongodb, jobs), sleep(SUBMIT_EVERY_MS)]);
  }
  return last;
}
