/**
 * Runs a process under a hard memory limit, using a Linux cgroup (version 2 or 1). If no cgroup can be created, the
 * limit is not enforced, and the benchmark can only compare the peak resident memory with it.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { access, mkdir, readFile, rmdir, writeFile } from 'node:fs/promises';
import { setTimeout as wait } from 'node:timers/promises';

export type Limited = Readonly<{
  child: ChildProcess;
  /** Whether the kernel enforces the limit. */
  isHard: boolean;
  /** Returns the peak resident memory in MiB, or undefined after the process has exited. */
  highest(): Promise<number | undefined>;
  /** Returns the process's recent output. */
  written(): string;
  close(): Promise<void>;
}>;

const MIB = 1_048_576;
const ROOTS = [
  { folder: '/sys/fs/cgroup', limit: 'memory.max', sign: '/sys/fs/cgroup/cgroup.controllers' },
  { folder: '/sys/fs/cgroup/memory', limit: 'memory.limit_in_bytes', sign: '/sys/fs/cgroup/memory/tasks' },
];

let count = 0;

/** Creates a cgroup with this limit. Returns undefined if the user lacks permission. */
async function group(mebibytes: number): Promise<string | undefined> {
  for (const { folder, limit, sign } of ROOTS) {
    const own = `${folder}/pubsub-guarantees-${process.pid}-${(count += 1)}`;
    try {
      await access(sign);
      await mkdir(own);
      await writeFile(`${own}/${limit}`, String(mebibytes * MIB));
      return own;
    } catch {
      await rmdir(own).catch(() => undefined);
    }
  }
  return undefined;
}

export async function limited(
  args: readonly string[],
  env: Readonly<Record<string, string>>,
  mebibytes: number,
): Promise<Limited> {
  const own = await group(mebibytes);
  const command = ['exec', process.execPath, ...args].map((word) => `'${word.replaceAll("'", `'\\''`)}'`);
  // The shell joins the cgroup before it executes the program.
  const script = `${own === undefined ? '' : `echo $$ > '${own}/cgroup.procs' && `}${command.join(' ').replace("'exec'", 'exec')}`;
  const child = spawn('sh', ['-c', script], { env, stdio: ['ignore', 'pipe', 'pipe'] });
  let text = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (part: string) => (text = `${text}${part}`.slice(-20_000)));
  }
  return {
    child,
    isHard: own !== undefined,
    written: () => text,
    async highest() {
      const status = await readFile(`/proc/${child.pid}/status`, 'utf8').catch(() => '');
      const kibibytes = /^VmHWM:\s+(\d+)/m.exec(status)?.[1];
      return kibibytes === undefined ? undefined : Number(kibibytes) / 1_024;
    },
    async close() {
      if (child.exitCode === null && child.signalCode === null) {
        const gone = once(child, 'exit');
        child.kill('SIGKILL');
        await gone;
      }
      for (let left = 50; own !== undefined && left > 0; left -= 1) {
        const isGone = await rmdir(own).then(
          () => true,
          () => false,
        );
        if (isGone) break;
        await wait(20);
      }
    },
  };
}
