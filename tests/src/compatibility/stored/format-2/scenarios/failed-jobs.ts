/** Jobs that were submitted with three attempts, and have failed in each way that a store counts. */
import assert from 'node:assert/strict';
import { ack, retry, silent } from 'pubsub-guarantees';
import { type Job, type JobStore, jobs, worker } from 'pubsub-guarantees/jobs';
import { until } from 'pubsub-guarantees-emulator';
import type { Scenario } from '../scenario.ts';

const WORKER = { poll: '10ms', log: silent, drainOnSigterm: false } as const;
const KINDS = ['unreachable', 'failing', 'exhausted'];

/** A write conflict uses no attempt. */
const conflictError = (): Error =>
  Object.assign(new Error('deadlock detected'), { name: 'error', severity: 'ERROR', code: '40P01' });

export function failedJobsScenario<Tx>(): Scenario<Readonly<{ jobs: JobStore<Tx> }>> {
  return {
    name: 'failed-jobs',
    outcome: 'jobs run after counted and uncounted failures, and a job without attempts stays dead',
    sinceFormat: 19,

    async write(stores) {
      const queue = jobs(stores.jobs);
      await queue.submit(KINDS.map((kind) => ({ role: 'hooks', kind, payload: null, maxAttempts: 3 })));
      const runs: string[] = [];
      const failTwice = (error: Error) => async (job: Job) => {
        runs.push(job.kind);
        return retry(error, runs.filter((kind) => kind === job.kind).length < 2 ? '1ms' : '3m');
      };
      const handle = {
        unreachable: failTwice(conflictError()),
        failing: failTwice(new Error('HTTP 500')),
        exhausted: async () => retry(new Error('HTTP 500'), '1ms'),
      };
      const running = worker(stores.jobs, { hooks: { runTimeout: '1m', handle } }, WORKER);
      try {
        await until(async () => runs.length === 4 && (await queue.counts('hooks')).dead === 1);
      } finally {
        await running.stop();
      }
    },

    async resume(stores) {
      const queue = jobs(stores.jobs);
      const ran: Job[] = [];
      const collect = async (job: Job) => {
        ran.push(job);
        return ack();
      };
      const handle = Object.fromEntries(KINDS.map((kind) => [kind, collect]));
      const running = worker(stores.jobs, { hooks: { runTimeout: '1m', handle } }, WORKER);
      try {
        await until(() => ran.length === 2, 'both waiting jobs run');
        const attempts = Object.fromEntries(ran.map(({ kind, attempt }) => [kind, attempt]));
        assert.deepEqual(attempts, { unreachable: 1, failing: 3 });
        const { items } = await queue.dead();
        assert.partialDeepStrictEqual(items, [{ kind: 'exhausted', attempt: 3, maxAttempts: 3 }]);
        assert.equal(await queue.relaunch(items.map(({ id }) => id)), 1);
        await until(() => ran.at(-1)?.kind === 'exhausted', 'the relaunched job runs');
      } finally {
        await running.stop();
      }
    },
  };
}
