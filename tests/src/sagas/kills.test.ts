/**
 * Runs the saga demo on the local stack while the orchestrator and participants are killed with SIGKILL in turn. Every
 * saga must end completed or compensated, with no duplicate or partial effect. The demo checks this against the
 * participants' own records.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { byDepth } from '#shared/fixtures/depth.ts';

const DEMO = fileURLToPath(new URL('../../../examples/src/sagas/demo/cli.ts', import.meta.url));

/** The gate kills few processes, because each kill needs a process start. */
const KILLS = byDepth(2, 50);
const SAGAS = Math.max(16, 4 * KILLS);
/** The limit is generous because a process can take several seconds to start on a busy machine. */
const LIMIT_SECONDS = 120 + 30 * KILLS;

test(`after ${KILLS} kills, all ${SAGAS} sagas complete or compensate without duplicate effects`, async (t) => {
  const args = ['--orders', SAGAS, '--kills', KILLS, '--limit', Math.min(LIMIT_SECONDS, 3_600)].map(String);
  const { code, out, err } = await new Promise<Readonly<{ code: number; out: string; err: string }>>(
    (resolve) => {
      execFile(process.execPath, ['--conditions=source', DEMO, ...args], (error, stdout, stderr) => {
        resolve({ code: error === null ? 0 : Number(error.code ?? -1), out: stdout, err: stderr });
      });
    },
  );
  t.diagnostic(out);
  const last = out.trimEnd().split('\n').at(-1) ?? '';
  assert.ok(last.startsWith('{'), `no figures: ${out}${err}`);
  const {
    completed = 0,
    compensated = 0,
    seconds: _seconds,
    ...rest
  } = JSON.parse(last) as Record<string, number>;
  assert.equal(completed + compensated, SAGAS, 'none is open');
  assert.ok(completed > 0 && compensated > 0, 'both ends were seen');
  assert.deepEqual(rest, { sagas: SAGAS, parked: 0, effectsTwice: 0, halfDone: 0 });
  const killed = /^SIGKILL: (.*);/m.exec(out)?.[1]?.matchAll(/ (\d+)/g) ?? [];
  const counts = [...killed].map(([, count]) => Number(count));
  assert.equal(counts.length, 5, 'the orchestrator and four participants');
  assert.equal(
    counts.reduce((sum, count) => sum + count, 0),
    KILLS,
  );
  assert.ok(Math.max(...counts) - Math.min(...counts) <= 1, 'each process has its share');
  assert.equal(code, 0);
});
