/**
 * Checks that the claim statements return the same results in Postgres and in their in-memory model. It also checks
 * that the results differ if any rule is removed from the model.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { connectionsOf } from '#shared/postgres/connection.ts';
import { systemClock } from '#shared/core/clock.ts';
import { postgresRows } from '#shared/dedup/postgres/rows.ts';
import { virtualClock } from '#shared/testing/index.ts';
import { SEED } from '#shared/fixtures/depth.ts';
import { needsPostgres, postgresBinaries, startPostgres } from '../support/postgres-server.ts';
import { claimsDatabase } from './postgres-claims.ts';
import { modelRows, RULES, type Rule } from './row-model.ts';
import { answersOf, type Step, steps } from './row-steps.ts';

const LISTS: readonly (readonly Step[])[] = fc.sample(steps, { seed: SEED, numRuns: 40 });

async function ofModel(without?: Rule): Promise<readonly string[][]> {
  const answers: string[][] = [];
  for (const [index, list] of LISTS.entries()) {
    const clock = virtualClock();
    const side = { rows: modelRows(clock, without), pass: (ms: number) => clock.advance(ms) };
    answers.push(await answersOf(side, `list ${index}`, list));
  }
  return answers;
}

describe('the claim statements give the same results in Postgres and in the model', needsPostgres, () => {
  for (const binaries of postgresBinaries()) {
    test(`${LISTS.length} random sequences of claim statements give the same results in Postgres ${binaries.name} and in memory`, async (t) => {
      const server = await startPostgres(binaries);
      const { pool, pass, close } = await claimsDatabase(server.config, () => server.close());
      t.after(close);
      const rows = postgresRows('claims', connectionsOf(pool, systemClock(), 120_000).query);
      const real: string[][] = [];
      for (const [index, list] of LISTS.entries())
        real.push(await answersOf({ rows, pass }, `list ${index}`, list));
      assert.deepEqual(real, await ofModel());
      const kinds = new Set(real.flat().map((answer) => answer.replaceAll(/ for .*| of .*/g, '')));
      t.diagnostic(`${real.flat().length} answers: ${[...kinds].toSorted().join('; ')}`);
      for (const rule of RULES) {
        const changed = await ofModel(rule);
        assert.notDeepEqual(changed, real, `no list shows whether the rule holds: ${rule}`);
      }
    });
  }
});
