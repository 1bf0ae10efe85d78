/**
 * Starts a real Postgres for a test. The code is in the emulator workspace, because the examples and benchmarks also
 * use it.
 */
import { postgresBinaries } from 'pubsub-guarantees-emulator';

export { postgresBinaries, type RunningPostgres, startPostgres } from 'pubsub-guarantees-emulator';

export const needsPostgres = { skip: postgresBinaries().length === 0 && 'no postgres on this machine' };
