/**
 * A guard process that jobs-database.ts starts. When the stack exits for any reason, it stops the stack's Postgres and
 * deletes its files.
 */
import { rmSync } from 'node:fs';

const [pid, directory = ''] = [Number(process.argv[2]), process.argv[3]];
const POLL_INTERVAL_MS = 50;

const isRunning = (): boolean => {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
};

process.on('disconnect', () => {
  // SIGQUIT shuts down immediately, without a final checkpoint:
  // https://www.postgresql.org/docs/current/server-shutdown.html
  if (isRunning()) process.kill(pid, 'SIGQUIT');
  const pollTimer = setInterval(() => {
    if (isRunning()) return;
    clearInterval(pollTimer);
    rmSync(directory, { recursive: true, force: true });
  }, POLL_INTERVAL_MS);
});
