/** Starts the processes of run-once-worker.ts, and records every run of their work. */
import { fork } from 'node:child_process';
import { end, heard } from '../support/child-processes.ts';
import type { Command, Report, RunOnceTask } from './run-once-worker.ts';

/** Each entry of `mishaps` is a reason why the work may run again. */
export type Run = {
  readonly key: string;
  readonly mishaps: Set<'threw' | 'killed' | 'lost its lease' | 'unrecorded'>;
  hasSucceeded: boolean;
};

/** `run` is undefined if the work did not start. `isKeyDone` is true if any run had succeeded when the call settled. */
export type Settled = Readonly<{ result: boolean | string; run: Run | undefined; isKeyDone: boolean }>;

/** The process's work lasts as long as this function, which runs in the test, and throws if it throws. */
export type Work = () => void | Promise<void>;

export type Worker = Readonly<{
  /** The result is `killed` if the process ends first. */
  call(key: string, work?: Work): Promise<Settled>;
  signal(name: 'SIGSTOP' | 'SIGCONT'): void;
  kill(): Promise<void>;
}>;

type Call = {
  readonly key: string;
  readonly work: Work;
  readonly resolve: (settled: Settled) => void;
  run?: Run;
};

/** Appends each run to `runs` when it begins. */
export async function startWorker(task: RunOnceTask, runs: Run[]): Promise<Worker> {
  const child = fork(new URL('./run-once-worker.ts', import.meta.url), [JSON.stringify(task)], {
    execArgv: ['--conditions=source'],
  });
  await heard(child);
  const calls = new Map<number, Call>();
  let nextId = 0;
  const settle = (id: number, { key, run, resolve }: Call, result: Settled['result']): void => {
    calls.delete(id);
    resolve({ result, run, isKeyDone: runs.some((other) => other.key === key && other.hasSucceeded) });
  };
  const onExit = (): void => {
    for (const [id, call] of calls) {
      call.run?.mishaps.add('killed');
      settle(id, call, 'killed');
    }
  };
  const send = (command: Command): void => void child.send(command, (error) => error && onExit());
  const begin = async (id: number, call: Call): Promise<void> => {
    const run: Run = { key: call.key, mishaps: new Set(), hasSucceeded: false };
    call.run = run;
    runs.push(run);
    try {
      await call.work();
      run.hasSucceeded = calls.has(id);
      send({ id, kind: 'return' });
    } catch {
      run.mishaps.add('threw');
      send({ id, kind: 'throw' });
    }
  };
  child.on('exit', onExit).on('message', (report: Report) => {
    const call = calls.get(report.id);
    if (call === undefined) return;
    if (report.kind === 'settled') settle(report.id, call, report.result);
    else if (report.kind === 'begun') void begin(report.id, call);
    else call.run?.mishaps.add(report.kind);
  });
  return {
    call: (key, work = () => {}) =>
      new Promise((resolve) => {
        nextId += 1;
        calls.set(nextId, { key, work, resolve });
        send({ id: nextId, kind: 'call', key });
      }),
    signal: (name) => void child.kill(name),
    kill: () => end(child),
  };
}
