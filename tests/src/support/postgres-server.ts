/**
 * Starts a real Postgres for a test. The code is in the emulator workspace, because the examples and benchmarks also
 * use it.
 */
export { postgresBinaries, type RunningPostgres, startPostgres } from 'pubsub-guarantees-emulator';
