/** Times `npm start` and `dev`, from the command to the line that says "ready". */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createInterface } from 'node:readline';
import { residentMb } from '../servers/start.ts';

export type Start = Readonly<{ readyMs: number; residentMb: number | undefined }>;

/** `args` are npm's arguments. `cache` is Node's compile cache folder, and an empty folder simulates a first start. */
export async function timeStart(args: readonly string[], cache: string): Promise<Start> {
  const begun = performance.now();
  const npm = spawn('npm', [...args, '--port-base', '0'], {
    cwd: new URL('../../../', import.meta.url),
    env: { ...process.env, NODE_COMPILE_CACHE: cache },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const closed = once(npm, 'close');
  try {
    for await (const line of createInterface(npm.stdout)) {
      if (!/^ready\b/i.test(line)) continue;
      const readyMs = Math.round(performance.now() - begun);
      const processes = await descendants(npm.pid ?? 0).catch(() => undefined);
      return { readyMs, residentMb: processes && (await residentMb(processes)) };
    }
    throw new Error(`npm ${args.join(' ')} ended before it was ready`);
  } finally {
    npm.stdout.resume();
    npm.kill();
    await closed;
  }
}

/** Rejects if /proc is unavailable. */
async function descendants(pid: number): Promise<readonly number[]> {
  const listed = await readFile(`/proc/${pid}/task/${pid}/children`, 'utf8');
  const children = listed.split(' ').filter(Boolean).map(Number);
  return [...children, ...(await Promise.all(children.map(descendants))).flat()];
}
