/**
 * A guard process that jobs-database.ts starts before Postgres. When the stack exits for any reason, the kernel closes
 * this process's standard input. The guard then stops the Postgres whose PID it has read, and deletes its files.
 */
import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

const POLL_INTERVAL_MS = 50;
/** Postgres stops within five seconds, but its PID stays in use if no init process reaps it. */
const MAX_POLLS = 200;

const [directory = ''] = process.argv.slice(2);
// The last line is the running server's PID, or 0 if no server runs.
const pid = Number((await text(process.stdin)).trim().split('\n').at(-1));

/** Returns false if the server is not running. */
function signalServer(signal: NodeJS.Signals | 0): boolean {
  try {
    return pid > 0 && process.kill(pid, signal);
  } catch {
    return false;
  }
}

// SIGQUIT shuts down immediately, without a final checkpoint:
// https://www.postgresql.org/docs/current/server-shutdown.html
signalServer('SIGQUIT');
for (let polls = 0; polls < MAX_POLLS && signalServer(0); polls += 1) await sleep(POLL_INTERVAL_MS);
// `initdb` may still be writing or deleting files, and then a removal can fail or end early without an error.
for (let polls = 0; polls < MAX_POLLS && existsSync(directory); polls += 1)
  await rm(directory, { recursive: true, force: true }).catch(() => sleep(POLL_INTERVAL_MS));
