/**
 * Tests the `json_value_changed` warning. It is logged only once per process, so the test runs its program in a child
 * process.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';

const PROGRAM = `
  import { ack, silent } from 'pubsub-guarantees';
  import { jobs, worker } from 'pubsub-guarantees/jobs';
  import { done } from 'pubsub-guarantees/sagas';
  import { memoryJobs } from '#shared/jobs/memory/index.ts';
  const store = memoryJobs();
  const payload = { mean: NaN, limit: Infinity, list: [1, undefined], cache: new Map(), method() {} };
  await jobs(store).submit([{ role: 'reports', kind: 'report', payload }]);
  const report = async (job) => {
    console.log(JSON.stringify(job.payload));
    console.log(done(payload).reply);
    void running.stop();
    return ack();
  };
  const running = worker(store, { reports: { runTimeout: '1m', handle: { report } } }, { log: silent });
`;

test('jobs and sagas convert values as JSON.stringify does, with one warning', () => {
  const { stdout, stderr } = spawnSync(
    process.execPath,
    ['--conditions=source', '--no-warnings', '--input-type=module', '--eval', PROGRAM],
    { cwd: import.meta.dirname, encoding: 'utf8', timeout: 60_000 },
  );
  assert.equal(stdout, '{"mean":null,"limit":null,"list":[1,null],"cache":{}}\n'.repeat(2), stderr);
  assert.match(stderr, /^.*jobs\[0\]\.payload\.mean is NaN.*"event":"json_value_changed".*\n$/);
});
