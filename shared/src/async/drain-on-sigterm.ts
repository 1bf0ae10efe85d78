/**
 * On SIGTERM or SIGINT, closes every receiver and worker and then ends the process. If the process is killed first,
 * its unfinished messages are redelivered.
 *
 * The program's own listener takes precedence: after SIGTERM it decides when to exit, and SIGINT is left to it entirely.
 *
 * A listener cannot run during synchronous work, so SIGINT has a listener only while there is something to drain.
 *
 * A second SIGINT within one second is ignored, because npm forwards Ctrl-C. The listener of `signal-exit`, which
 * packages such as execa use, does not count as the program's own. A container's first process exits with code 143
 * after SIGTERM, or 130 after SIGINT.
 */
import { propertyOf } from '../core/format-value.ts';
import type { Log } from '../core/log.ts';

type Signal = 'SIGTERM' | 'SIGINT';
/** Lets the drain warn if the process exits while handlers run. */
type RunningHandlers = Readonly<{ count: () => number; log: Log }>;
type Drainable = {
  readonly close: () => Promise<void>;
  readonly hurry?: (() => void) | undefined;
  readonly handlers?: RunningHandlers | undefined;
  isBusy: boolean;
};

export type DrainRegistration = Readonly<{ setBusy: (isBusy: boolean) => void; unregister: () => void }>;

/** Marks the listeners of every copy of this library in the process. */
const DRAIN_LISTENER_MARK = Symbol.for('pubsub-guarantees.drains');
/** npm forwards Ctrl-C to a process that has already received it from the terminal. */
const DUPLICATE_SIGINT_WINDOW_MS = 1_000;
/** How long a raised signal has to end the process. */
const SIGNAL_EXIT_TIMEOUT_MS = 200;
/** What a shell reports for a process that the signal has ended. */
const EXIT_CODES = { SIGTERM: 143, SIGINT: 130 };

/** They all share one listener for each signal, because Node warns about more than ten. */
const drainables = new Set<Drainable>();
let activeDrain: { endBy: Signal | undefined } | undefined;
let listeners: Readonly<Record<Signal, () => void>> | undefined;

/**
 * Registers `close`, which must not reject and must have a deadline. A SIGTERM during the drain calls `hurry`. Returns
 * a function that unregisters both.
 */
export function drainOnSigterm(
  close: () => Promise<void>,
  hurry?: () => void,
  handlers?: RunningHandlers,
): () => void {
  return register({ close, hurry, handlers, isBusy: true }).unregister;
}

/** Like `drainOnSigterm`, but SIGINT keeps its default action unless the caller has set itself busy. */
export const drainWhileBusy = (close: () => Promise<void>, handlers?: RunningHandlers): DrainRegistration =>
  register({ close, handlers, isBusy: false });

function register(drainable: Drainable): DrainRegistration {
  drainables.add(drainable);
  if (listeners === undefined) {
    listeners = createListeners();
    setListening('SIGTERM', true);
  }
  updateListeners();
  return {
    setBusy(isBusy) {
      drainable.isBusy = isBusy;
      updateListeners();
    },
    unregister() {
      drainables.delete(drainable);
      if (activeDrain === undefined) updateListeners();
    },
  };
}

/** Returns a SIGINT listener that calls `listener` once for each Ctrl-C, even if npm forwards it. */
export function oncePerInterrupt(listener: (isFirst: boolean) => void): () => void {
  let lastInterruptMs: number | undefined;
  return () => {
    const isFirst = lastInterruptMs === undefined;
    if (performance.now() - (lastInterruptMs ?? -Infinity) < DUPLICATE_SIGINT_WINDOW_MS) return;
    lastInterruptMs = performance.now();
    listener(isFirst);
  };
}

function createListeners(): typeof listeners {
  const handleInterrupt = oncePerInterrupt(onSigint);
  // A SIGINT that the program handles is not counted, because its listener may remove itself and raise the signal again.
  return {
    SIGTERM: onSigterm,
    SIGINT: () => (hasApplicationListener('SIGINT') ? undefined : handleInterrupt()),
  };
}

function updateListeners(): void {
  if (drainables.size === 0 && activeDrain === undefined) return stopListening();
  // The kernel drops a signal for which a container's first process has no listener.
  setListening('SIGINT', process.pid === 1 || [...drainables].some(({ isBusy }) => isBusy));
}

function setListening(signal: Signal, shouldListen: boolean): void {
  const listener = listeners?.[signal];
  if (listener === undefined || process.listeners(signal).includes(listener) === shouldListen) return;
  // Runs first, so that it can count the program's listeners, including those added with `once`.
  if (shouldListen) process.prependListener(signal, Object.assign(listener, { [DRAIN_LISTENER_MARK]: true }));
  else process.off(signal, listener);
}

function stopListening(): void {
  for (const [signal, listener] of Object.entries(listeners ?? {})) process.off(signal, listener);
  listeners = undefined;
}

function onSigterm(): void {
  // Platforms may send SIGTERM twice, so a second one does not end the process.
  if (activeDrain !== undefined) for (const { hurry } of drainables) hurry?.();
  else void drainAll(hasApplicationListener('SIGTERM') ? undefined : 'SIGTERM');
}

function onSigint(isFirst: boolean): void {
  if (!isFirst) exitWithSignal('SIGINT');
  else if (activeDrain === undefined) void drainAll('SIGINT');
  else activeDrain.endBy ??= 'SIGINT';
}

async function drainAll(exitSignal: Signal | undefined): Promise<void> {
  const drainState = { endBy: exitSignal };
  activeDrain = drainState;
  const drainablesToClose = [...drainables];
  const onExit = (): void => drainablesToClose.forEach(warnOfCutHandlers);
  process.on('exit', onExit);
  await Promise.all(drainablesToClose.map(({ close }) => close()));
  process.off('exit', onExit);
  for (const closedDrainable of drainablesToClose) drainables.delete(closedDrainable);
  activeDrain = undefined;
  if (drainState.endBy !== undefined) exitWithSignal(drainState.endBy);
  else updateListeners();
}

function warnOfCutHandlers({ handlers }: Drainable): void {
  const inFlight = handlers?.count() ?? 0;
  if (inFlight === 0) return;
  handlers?.log.warn(
    'The process exited before its running messages were acknowledged, so they may run again. ' +
      'A signal listener, such as one for telemetry, must await close() before it calls process.exit().',
    { event: 'config_warning', inFlight },
  );
}

/** Raises the signal again, so that the parent process sees it and the hooks of signal-exit run. */
function exitWithSignal(signal: Signal): void {
  stopListening();
  // Another copy of the library is still draining, and ends the process afterwards.
  if (process.listeners(signal).some((listener) => DRAIN_LISTENER_MARK in listener)) return;
  // The kernel drops a signal that a container's first process does not handle.
  if (!hasApplicationListener(signal))
    setTimeout(() => process.exit(EXIT_CODES[signal]), SIGNAL_EXIT_TIMEOUT_MS);
  process.kill(process.pid, signal);
}

/**
 * The package signal-exit, which many others use, ends the process only if no other listener exists. Its versions 4
 * and 3 publish how many listeners they have added.
 */
function hasApplicationListener(signal: Signal): boolean {
  const emitters: readonly unknown[] = [
    Reflect.get(globalThis, Symbol.for('signal-exit emitter')),
    Reflect.get(process, '__signal_exit_emitter__'),
  ];
  const signalExitListeners = emitters.reduce<number>(
    (sum, emitter) => sum + (Number(propertyOf(emitter, 'count')) || 0),
    0,
  );
  return (
    process.listeners(signal).filter((listener) => !(DRAIN_LISTENER_MARK in listener)).length >
    signalExitListeners
  );
}
