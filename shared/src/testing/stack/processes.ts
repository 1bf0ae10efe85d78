/**
 * Manages the service's child processes. A process is reused until a fault kills it. Replacements start in advance,
 * because loading takes longer than a run. All of them exit with the test process.
 */
/* oxlint-disable no-restricted-imports -- the adapter for processes, behind an entry point of its own */
import { fork } from 'node:child_process';
import { tmpdir } from 'node:os';
import { extname, join } from 'node:path';
import { codeOf, PermanentError, textOf } from '../../core/errors.ts';
import type { ServiceResponse, EffectCall, FromService, ToService } from './protocol.ts';

export type ServiceProcess = Readonly<{
  /** One request at a time. Resolves with undefined when the process has ended. */
  ask(
    request: ToService,
    onEffect?: (call: EffectCall) => Promise<unknown>,
  ): Promise<ServiceResponse | undefined>;
  tell(request: ToService): void;
  /** SIGKILL. Resolves when the process is gone. */
  kill(): Promise<void>;
  isAlive(): boolean;
  isBusy(): boolean;
  /** The end of its standard error, unless it was killed. */
  describeExit(): string | undefined;
}>;

export type Processes = Readonly<{
  /** The oldest process that works on nothing. */
  idle(): ServiceProcess;
  close(): Promise<void>;
}>;

/** Processes that load ahead, from the first crash on. */
const SPARE_PROCESSES = 2;
const MAX_STDERR_LENGTH = 2_000;
/** Flags by which Node finds and reads modules. Those of a test runner or a debugger must not be passed on. */
const MODULE_LOADING_FLAGS =
  /^(?:-C|-r|--conditions|--import|--require|--(?:experimental-)?(?:loader|strip-types|transform-types))(?:=|$)/;

export function startProcesses(module: URL, variables: Readonly<Record<string, string>>): Processes {
  let processes: ServiceProcess[] = [];
  let spares = 0;
  return {
    idle() {
      if (!processes.every((serviceProcess) => serviceProcess.isAlive())) spares = SPARE_PROCESSES;
      processes = processes.filter((serviceProcess) => serviceProcess.isAlive());
      for (;;) {
        const [first, ...others] = processes.filter((serviceProcess) => !serviceProcess.isBusy());
        if (first !== undefined && others.length >= spares) return first;
        processes.push(startProcess(module, variables));
      }
    },
    close: async () => void (await Promise.all(processes.map((serviceProcess) => serviceProcess.kill()))),
  };
}

function startProcess(module: URL, variables: Readonly<Record<string, string>>): ServiceProcess {
  const main = new URL(`service-main${extname(import.meta.filename)}`, import.meta.url);
  const child = fork(main, [module.href], {
    // Node's own default place for the cache: https://nodejs.org/api/module.html#module-compile-cache
    env: { NODE_COMPILE_CACHE: join(tmpdir(), 'node-compile-cache'), ...process.env, ...variables },
    execArgv: process.execArgv.filter((flag, index, flags) =>
      MODULE_LOADING_FLAGS.test(flag.startsWith('-') ? flag : (flags[index - 1] ?? '')),
    ),
    serialization: 'advanced',
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
  });
  let stderrTail = '';
  let hasEnded = false;
  let pendingRequest:
    | Readonly<{ resolve(response?: ServiceResponse): void; onEffect: Parameters<ServiceProcess['ask']>[1] }>
    | undefined;
  const settle = (response?: ServiceResponse): void => {
    pendingRequest?.resolve(response);
    pendingRequest = undefined;
  };
  const appendStderr = (text: string): void =>
    void (stderrTail = (stderrTail + text).slice(-MAX_STDERR_LENGTH));
  child.stderr?.setEncoding('utf8').on('data', appendStderr);
  child.on('error', (error) => appendStderr(error.message));
  const ended = new Promise<void>((resolve) =>
    child.once('close', () => {
      hasEnded = true;
      settle();
      resolve();
    }),
  );
  // A message to a process that has just died is lost: its end is the answer.
  const sendMessage = (request: ToService): void => void child.send(request, () => {});
  const serve = async (effect: EffectCall): Promise<void> => {
    const { call } = effect;
    try {
      if (pendingRequest?.onEffect === undefined) throw new Error('An effect was called outside a delivery.');
      sendMessage({ kind: 'returned', call, value: await pendingRequest.onEffect(effect) });
    } catch (error) {
      sendMessage({
        kind: 'threw',
        call,
        code: codeOf(error),
        text: textOf(error),
        isPermanent: error instanceof PermanentError,
      });
    }
  };
  child.on('message', (message: FromService) => {
    if (child.killed) return;
    if (message.kind === 'answer') settle(message);
    else if (message.kind === 'effect') void serve(message);
  });
  return {
    ask: (request, onEffect) =>
      new Promise((resolve) => {
        if (hasEnded) return resolve(undefined);
        pendingRequest = { resolve, onEffect };
        sendMessage(request);
      }),
    tell: sendMessage,
    kill() {
      child.kill('SIGKILL');
      return ended;
    },
    isAlive: () => !hasEnded,
    isBusy: () => pendingRequest !== undefined,
    describeExit: () => (child.killed ? undefined : stderrTail.trim()),
  };
}
