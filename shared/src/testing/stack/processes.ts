/**
 * Manages the service's child processes. A process is reused until a fault kills it. Replacements start in advance,
 * because loading takes longer than a run. All of them exit with the test process.
 */
/* oxlint-disable no-restricted-imports -- the adapter for processes, behind an entry point of its own */
import { fork } from 'node:child_process';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { codeOf, PermanentError, textOf } from '../../core/errors.ts';
import { libraryExtension, libraryUrl } from '../../core/library-url.ts';
import type { ServiceResponse, EffectCall, FromService, ToService } from './protocol.ts';

export type ServiceProcess = Readonly<{
  /** Sends a request. Only one may be pending at a time. Resolves to undefined if the process has exited. */
  ask(
    request: ToService,
    onEffect?: (call: EffectCall) => Promise<unknown>,
  ): Promise<ServiceResponse | undefined>;
  tell(request: ToService): void;
  /** Sends SIGKILL and resolves when the process has exited. */
  kill(): Promise<void>;
  isAlive(): boolean;
  isBusy(): boolean;
  /** Returns the last part of the process's standard error, or undefined if it was killed. */
  describeExit(): string | undefined;
}>;

export type Processes = Readonly<{
  /** Returns the oldest idle process. */
  idle(): ServiceProcess;
  close(): Promise<void>;
}>;

/** The number of replacement processes that start in advance, after the first crash. */
const SPARE_PROCESSES = 2;
const MAX_STDERR_LENGTH = 2_000;
/**
 * The Node flags that control module loading. Other flags, such as those of a test runner or debugger, must not be
 * passed on.
 */
const MODULE_LOADING_FLAGS =
  /^(?:-C|-r|--conditions|--import|--require|--(?:experimental-)?(?:loader|strip-types|transform-types))(?:=|$)/;

export function startProcesses(module: URL, environment: Readonly<Record<string, string>>): Processes {
  let processes: ServiceProcess[] = [];
  let spareCount = 0;
  return {
    idle() {
      if (!processes.every((serviceProcess) => serviceProcess.isAlive())) spareCount = SPARE_PROCESSES;
      processes = processes.filter((serviceProcess) => serviceProcess.isAlive());
      for (;;) {
        const [oldestIdleProcess, ...spareProcesses] = processes.filter(
          (serviceProcess) => !serviceProcess.isBusy(),
        );
        if (oldestIdleProcess !== undefined && spareProcesses.length >= spareCount) return oldestIdleProcess;
        processes.push(startProcess(module, environment));
      }
    },
    close: async () => void (await Promise.all(processes.map((serviceProcess) => serviceProcess.kill()))),
  };
}

function startProcess(module: URL, environment: Readonly<Record<string, string>>): ServiceProcess {
  const entryPointUrl = libraryUrl(`testing/stack/service-main${libraryExtension()}`);
  const child = fork(entryPointUrl, [module.href], {
    // This is Node's default directory for the compile cache: https://nodejs.org/api/module.html#module-compile-cache
    env: { NODE_COMPILE_CACHE: join(tmpdir(), 'node-compile-cache'), ...process.env, ...environment },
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
  const settleRequest = (response?: ServiceResponse): void => {
    pendingRequest?.resolve(response);
    pendingRequest = undefined;
  };
  const appendStderr = (text: string): void =>
    void (stderrTail = (stderrTail + text).slice(-MAX_STDERR_LENGTH));
  child.stderr?.setEncoding('utf8').on('data', appendStderr);
  child.on('error', (error) => appendStderr(error.message));
  const exitPromise = new Promise<void>((resolve) =>
    child.once('close', () => {
      hasEnded = true;
      settleRequest();
      resolve();
    }),
  );
  // Send errors are ignored. If the process has just died, its `close` event settles the request.
  const sendMessage = (request: ToService): void => void child.send(request, () => {});
  const handleEffectCall = async (effect: EffectCall): Promise<void> => {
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
    if (message.kind === 'answer') settleRequest(message);
    else if (message.kind === 'effect') void handleEffectCall(message);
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
      return exitPromise;
    },
    isAlive: () => !hasEnded,
    isBusy: () => pendingRequest !== undefined,
    describeExit: () => (child.killed ? undefined : stderrTail.trim()),
  };
}
