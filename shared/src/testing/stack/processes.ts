/**
 * Manages the service's child processes. A process is reused until a fault kills it. Replacements start in advance,
 * because loading takes longer than a run. All of them exit with the test process.
 */
/* oxlint-disable no-restricted-imports -- the adapter for processes, behind an entry point of its own */
import { fork } from 'node:child_process';
import { tmpdir } from 'node:os';
import { extname, join } from 'node:path';
import { codeOf, PermanentError, textOf } from '../../core/errors.ts';
import type { Answer, EffectCall, FromService, ToService } from './protocol.ts';

export type ServiceProcess = Readonly<{
  /** One request at a time. Resolves with undefined when the process has ended. */
  ask(request: ToService, onEffect?: (call: EffectCall) => Promise<unknown>): Promise<Answer | undefined>;
  tell(request: ToService): void;
  /** SIGKILL. Resolves when the process is gone. */
  kill(): Promise<void>;
  isAlive(): boolean;
  isBusy(): boolean;
  /** The end of its standard error, unless it was killed. */
  whyEnded(): string | undefined;
}>;

export type Processes = Readonly<{
  /** The oldest process that works on nothing. */
  idle(): ServiceProcess;
  close(): Promise<void>;
}>;

/** Processes that load ahead, from the first crash on. */
const SPARES = 2;
const KEPT_CHARACTERS = 2_000;
/** Flags by which Node finds and reads modules. Those of a test runner or a debugger must not be passed on. */
const LOADING =
  /^(?:-C|-r|--conditions|--import|--require|--(?:experimental-)?(?:loader|strip-types|transform-types))(?:=|$)/;

export function startProcesses(module: URL, variables: Readonly<Record<string, string>>): Processes {
  let all: ServiceProcess[] = [];
  let spares = 0;
  return {
    idle() {
      if (!all.every((one) => one.isAlive())) spares = SPARES;
      all = all.filter((one) => one.isAlive());
      for (;;) {
        const [first, ...others] = all.filter((one) => !one.isBusy());
        if (first !== undefined && others.length >= spares) return first;
        all.push(startProcess(module, variables));
      }
    },
    close: async () => void (await Promise.all(all.map((one) => one.kill()))),
  };
}

function startProcess(module: URL, variables: Readonly<Record<string, string>>): ServiceProcess {
  const main = new URL(`service-main${extname(import.meta.filename)}`, import.meta.url);
  const child = fork(main, [module.href], {
    // Node's own default place for the cache: https://nodejs.org/api/module.html#module-compile-cache
    env: { NODE_COMPILE_CACHE: join(tmpdir(), 'node-compile-cache'), ...process.env, ...variables },
    execArgv: process.execArgv.filter((flag, at, flags) =>
      LOADING.test(flag.startsWith('-') ? flag : (flags[at - 1] ?? '')),
    ),
    serialization: 'advanced',
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
  });
  let errors = '';
  let hasEnded = false;
  let asked:
    | Readonly<{ resolve(answer?: Answer): void; onEffect: Parameters<ServiceProcess['ask']>[1] }>
    | undefined;
  const settle = (answer?: Answer): void => {
    asked?.resolve(answer);
    asked = undefined;
  };
  const keep = (text: string): void => void (errors = (errors + text).slice(-KEPT_CHARACTERS));
  child.stderr?.setEncoding('utf8').on('data', keep);
  child.on('error', (error) => keep(error.message));
  const ended = new Promise<void>((resolve) =>
    child.once('close', () => {
      hasEnded = true;
      settle();
      resolve();
    }),
  );
  // A message to a process that has just died is lost: its end is the answer.
  const tell = (request: ToService): void => void child.send(request, () => {});
  const serve = async (effect: EffectCall): Promise<void> => {
    const { call } = effect;
    try {
      if (asked?.onEffect === undefined) throw new Error('An effect was called outside a delivery.');
      tell({ kind: 'returned', call, value: await asked.onEffect(effect) });
    } catch (error) {
      tell({
        kind: 'threw',
        call,
        code: codeOf(error),
        text: textOf(error),
        isPermanent: error instanceof PermanentError,
      });
    }
  };
  child.on('message', (said: FromService) => {
    if (child.killed) return;
    if (said.kind === 'answer') settle(said);
    else if (said.kind === 'effect') void serve(said);
  });
  return {
    ask: (request, onEffect) =>
      new Promise((resolve) => {
        if (hasEnded) return resolve(undefined);
        asked = { resolve, onEffect };
        tell(request);
      }),
    tell,
    kill() {
      child.kill('SIGKILL');
      return ended;
    },
    isAlive: () => !hasEnded,
    isBusy: () => asked !== undefined,
    whyEnded: () => (child.killed ? undefined : errors.trim()),
  };
}
