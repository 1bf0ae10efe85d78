/** Loaded before a test file. On exit, writes the CPU time of the process and of the children that it waited for. */
import { readFileSync, writeFileSync } from 'node:fs';

/** The environment variable that holds the output file's path. */
export const USAGE = 'TEST_SUITE_USAGE';
/** Kernel ticks per second (`USER_HZ`), which is 100 on every Linux that Node supports. */
const TICKS = 100;

const path = process.env[USAGE];
// A test's child processes must not write to the same file.
delete process.env[USAGE];

if (path !== undefined) process.on('exit', () => writeFileSync(path, String(cpuSeconds())));

function cpuSeconds(): number {
  try {
    // Sums utime, stime, cutime and cstime, which are fields 14 to 17 in proc(5). They follow the process name, which
    // is in parentheses.
    const fields = readFileSync('/proc/self/stat', 'utf8').split(') ').at(-1)?.split(' ') ?? [];
    return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0) / TICKS;
  } catch {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1e6;
  }
}
