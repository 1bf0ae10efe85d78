/**
 * Starts, kills, restarts and stops the participant processes. A kill loses nothing, because committed work persists
 * and uncommitted work is retried.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { PARTICIPANTS, type ParticipantName } from './topology.ts';

export type ProcessesOptions = Readonly<{
  /** The environment of every participant. */
  env: Readonly<Record<string, string | undefined>>;
  /** Extra environment variables that apply only to a participant's first process. */
  first?: Readonly<Partial<Record<ParticipantName, Readonly<Record<string, string>>>>>;
  /** Commands to run instead of a participant's TypeScript file. */
  commands?: Readonly<Partial<Record<ParticipantName, readonly string[]>>>;
}>;

export type Processes = Readonly<{
  /** Kills a participant with SIGKILL and restarts it. Resolves when the new process is ready. */
  crash(name: ParticipantName): Promise<void>;
  /** How often each participant exited by itself and was restarted. */
  died: Readonly<Record<ParticipantName, number>>;
  /** Sends SIGTERM to all participants, and resolves when they have exited. */
  close(): Promise<void>;
}>;

const END_MS = 3_000;

/** Resolves when all participants are ready. Their errors go to standard error. */
export async function startParticipants({
  env,
  first = {},
  commands = {},
}: ProcessesOptions): Promise<Processes> {
  const running = new Map<ParticipantName, ChildProcess>();
  const died: Record<ParticipantName, number> = { payments: 0, couriers: 0, kitchen: 0, notices: 0 };
  let isOver = false;

  const launch = async (
    name: ParticipantName,
    more: Readonly<Record<string, string>> = {},
  ): Promise<void> => {
    const file = fileURLToPath(new URL(`./${name}.ts`, import.meta.url));
    const [command = '', ...args] = commands[name] ?? [process.execPath, '--conditions=source', file];
    const child = spawn(command, args, {
      env: { ...env, ...more },
      // Python has no IPC channel, so it signals readiness with its first line of output.
      stdio: ['ignore', 'pipe', 'inherit', ...(commands[name] === undefined ? (['ipc'] as const) : [])],
    });
    running.set(name, child);
    const serves = new Promise<void>((resolve) => {
      child.once('message', () => resolve());
      child.stdout?.once('data', () => resolve());
    });
    child.once('exit', () => {
      if (isOver || running.get(name) !== child) return;
      died[name] += 1;
      void launch(name);
    });
    await Promise.race([serves, once(child, 'exit')]);
  };
  const end = async (child: ChildProcess, signal: NodeJS.Signals): Promise<void> => {
    if (child.exitCode !== null || child.signalCode !== null) return;
    const gone = once(child, 'exit');
    child.kill(signal);
    const late = setTimeout(() => child.kill('SIGKILL'), END_MS);
    await gone;
    clearTimeout(late);
  };

  await Promise.all(PARTICIPANTS.map((name) => launch(name, first[name])));
  return {
    died,
    async crash(name) {
      const child = running.get(name);
      running.delete(name);
      if (child !== undefined) await end(child, 'SIGKILL');
      await launch(name);
    },
    async close() {
      isOver = true;
      await Promise.all([...running.values()].map((child) => end(child, 'SIGTERM')));
    },
  };
}
