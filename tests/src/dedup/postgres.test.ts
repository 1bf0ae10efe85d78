/** Runs the claim store contract on real Postgres servers, directly and through a pooler. */
import { describe } from 'node:test';
import { claimStoreContract } from '#shared/contracts/dedup/store.ts';
import { rowClaims } from '#shared/dedup/row-claims.ts';
import { virtualClock } from '#shared/testing/index.ts';
import { needsPgbouncer, pgbouncerProgram, startPgbouncer } from '../support/pgbouncer.ts';
import { needsPostgres, postgresBinaries, startPostgres } from '../support/postgres-server.ts';
import { claimsUnderTest } from './postgres-claims.ts';
import { modelRows } from './row-model.ts';

claimStoreContract(
  'the model of the statements of Postgres',
  async () => {
    const clock = virtualClock();
    const store = rowClaims(modelRows(clock), clock, 5_000);
    return { store, pass: (ms) => clock.advance(ms), close: async () => {} };
  },
  { hasLists: false },
);

const binaries = postgresBinaries();

describe('the claim store contract holds in Postgres', needsPostgres, () => {
  for (const binary of binaries) {
    claimStoreContract(`Postgres ${binary.name}`, async () => {
      const server = await startPostgres(binary);
      return claimsUnderTest(server.config, () => server.close());
    });
  }
});

const [first] = binaries;
const program = pgbouncerProgram();
describe('the claim store contract holds through PgBouncer', needsPgbouncer, () => {
  claimStoreContract(`Postgres ${first!.name} behind PgBouncer in transaction mode`, async () => {
    const server = await startPostgres(first!);
    const pooler = await startPgbouncer(program!, server, 2);
    return claimsUnderTest(pooler.config, async () => {
      await pooler.close();
      await server.close();
    });
  });
});
