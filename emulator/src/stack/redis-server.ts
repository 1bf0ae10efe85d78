/** Runs a temporary Redis for the stack. It keeps its data in memory, and exits even if the stack is killed. */
import { spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { tmpdir } from 'node:os';
import { freePort } from '../free-ports.ts';
import { spawnTied } from '../lifecycle/spawn-tied.ts';

export type RunningRedis = Readonly<{ port: number; url: string; close(): Promise<void> }>;

export const hasRedisServer = (): boolean =>
  spawnSync('redis-server', ['--version'], { stdio: 'ignore' }).status === 0;

/** `flags` override the default settings. Rejects with the server's last log line if it exits during startup. */
export async function startRedis(
  fixedPort?: number,
  flags: readonly string[] = [],
  program = 'redis-server',
): Promise<RunningRedis> {
  const port = fixedPort ?? (await freePort());
  const settings = {
    port: String(port),
    bind: '127.0.0.1',
    save: '',
    // Redis loads this file if it exists, so the name must not be that of another server's dump.
    dir: tmpdir(),
    dbfilename: `${randomUUID()}.rdb`,
  };
  const { child } = spawnTied(program, [
    ...Object.entries(settings).flatMap(([name, value]) => [`--${name}`, value]),
    ...flags,
  ]);
  const serverExited = new Promise<void>((resolve) => child.once('close', () => resolve()));
  await new Promise<void>((resolve, reject) => {
    let log = '';
    const readLog = (chunk: string): void => {
      log = (log + chunk).slice(-2_000);
      // An open port would not prove that this server is the one that listens.
      if (/ready to accept connections/i.test(log)) resolve();
    };
    for (const stream of [child.stdout, child.stderr]) stream.setEncoding('utf8').on('data', readLog);
    child.once('error', reject).once('close', () => {
      reject(new Error(`Redis exited during startup on port ${port}: ${log.trim().split('\n').at(-1)}`));
    });
  });
  return {
    port,
    url: `redis://127.0.0.1:${port}`,
    close() {
      child.kill('SIGKILL');
      return serverExited;
    },
  };
}
