/** Finds processes that a test started and did not stop, by an inherited environment variable. Works only on Linux. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';

/** The environment variable that marks each test process. Child processes inherit it. */
export const MARK = 'TEST_SUITE_UNIT';

/** How long to wait for a process that is about to exit. */
const PATIENCE_MS = 5_000;
const STEP_MS = 50;

/**
 * Describes each leaked process in one line. A process is leaked if it is still running and the value of its `MARK`
 * variable starts with `prefix`.
 */
export async function leaked(prefix: string, patienceMs = PATIENCE_MS): Promise<readonly string[]> {
  for (let waited = 0; ; waited += STEP_MS) {
    const found = marked(prefix);
    if (found.length === 0 || waited >= patienceMs) return found;
    await pause(STEP_MS);
  }
}

function marked(prefix: string): readonly string[] {
  if (!existsSync('/proc/self/environ')) return [];
  return readdirSync('/proc').flatMap((pid) => {
    if (!/^\d+$/.test(pid) || Number(pid) === process.pid) return [];
    const mark = read(pid, 'environ').find((line) => line.startsWith(`${MARK}=${prefix}`));
    if (mark === undefined) return [];
    const unit = mark.slice(`${MARK}=${prefix}`.length);
    return [`${unit} left process ${pid} behind: ${read(pid, 'cmdline').join(' ').trim()}`];
  });
}

/** Returns an empty list for a process that has exited or belongs to another user. */
function read(pid: string, what: 'environ' | 'cmdline'): readonly string[] {
  try {
    return readFileSync(`/proc/${pid}/${what}`, 'utf8').split('\0');
  } catch {
    return [];
  }
}
