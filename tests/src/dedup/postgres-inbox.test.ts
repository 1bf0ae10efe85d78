/** Runs the claim store and inbox contracts on each installed Postgres version, directly and through PgBouncer. */
import { describe } from 'node:test';
import { claimStoreContract } from '#shared/contracts/dedup/store.ts';
import { inboxContract } from '#shared/contracts/dedup/inbox.ts';
import { needsPgbouncer, pgbouncerProgram, startPgbouncer } from '../support/pgbouncer.ts';
import { needsPostgres, postgresBinaries, startPostgres } from '../support/postgres-server.ts';
import { type OpenInbox, openInbox } from './postgres-inbox.ts';

const binaries = postgresBinaries();

/** Runs both contract suites on one shared server. */
function suite(name: string, open: () => Promise<OpenInbox>): void {
  let left = 2;
  let opened: Promise<OpenInbox> | undefined;
  const shared = async (): Promise<OpenInbox> => {
    const own = await (opened ??= open());
    return { ...own, close: async () => ((left -= 1) === 0 ? own.close() : undefined) };
  };
  claimStoreContract(
    `the inbox in ${name}`,
    async () => {
      const own = await shared();
      const plant = async (key: string): Promise<void> => {
        await own.pool.query(
          `insert into inbox.inbox_message (key, v, state, owner, fingerprint, message_id, lease_ms, retention_ms, since_ms,
          expires_ms) values ($1, 2, 0, 'o', 'f', 'm', 1, 1, 0, 0)`,
          [key],
        );
      };
      return { ...own, plantUnrecognised: [{ what: 'a later version', plant }] };
    },
    { hasLists: false },
  );
  inboxContract(name, shared);
}

describe('the inbox meets its contract in Postgres', needsPostgres, () => {
  for (const binary of binaries) {
    suite(`Postgres ${binary.name}`, async () => {
      const server = await startPostgres(binary);
      return openInbox(server.config, () => server.close());
    });
  }
});

const [first] = binaries;
const program = pgbouncerProgram();
describe('the inbox meets its contract through PgBouncer', needsPgbouncer, () => {
  suite(`Postgres ${first!.name} behind PgBouncer in transaction mode`, async () => {
    const server = await startPostgres(first!);
    const pooler = await startPgbouncer(program!, server, 6);
    return openInbox(pooler.config, async () => {
      await pooler.close();
      await server.close();
    });
  });
});
