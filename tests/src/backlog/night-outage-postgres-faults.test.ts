import { test } from 'node:test';
import { needsPostgres } from '../support/postgres-server.ts';
import { assertOutlastsNight, SUBSCRIBER_KINDS } from './night-outage.ts';
import { startDatabase } from './own-database.ts';

for (const isPushed of [false, true])
  for (const [name, kind] of Object.entries(SUBSCRIBER_KINDS)) {
    const title = `a ${isPushed ? 'pushed' : 'pulled'} subscriber with ${name} outlasts twelve hours without its handler's Postgres`;
    test(title, needsPostgres, async (t) => {
      const database = await startDatabase(t);
      await assertOutlastsNight(kind, isPushed, {
        work: () => database.insert('key', 1),
        advance: database.advance,
        // The server rejects connections for the first three hours, and is then in recovery.
        async set(isDown, { clock }) {
          if (!isDown) return database.endRecovery();
          await database.kill();
          return void clock.after(3 * 3_600_000, () => database.queries.add(database.startRecovery()));
        },
      });
    });
  }
