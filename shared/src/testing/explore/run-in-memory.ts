/**
 * Executes one run in memory: it delivers the messages and injects the planned faults. The run must finish within one
 * virtual hour after the last message is due.
 */
import { ATTRIBUTE, parseDeliveryOptions, omitAttributes } from '../../core/attributes.ts';
import { type Clock, sleep } from '../../core/clock.ts';
import { textOf } from '../../core/errors.ts';
import type { Message, OutgoingMessage } from '../../core/message.ts';
import type { Publisher } from '../../publish/publisher.ts';
import type { PlannedFault } from './case-name.ts';
import { type RunningProcess, subscription } from './deliveries.ts';
import { createEffectStates } from './effect.ts';
import { type SimulatedProcess, startSimulatedProcess } from './machine.ts';
import { originalIndicesOf, SOURCE, TOPIC } from './messages.ts';
import { createRunObserver } from './observed.ts';
import type { CaseRunner } from './search.ts';
import type { RunContext, ProcessHandlers, Stage } from './stage.ts';
import { evaluateRun, type RunResult, type RunOptions, type Scenario } from './evaluate-run.ts';
import { createRunState, BUILT_IN_INVARIANTS, type RunState } from './world.ts';

/** The second argument of the `handler` option. */
export type HandlerParts = Readonly<{
  /** The simulated process's clock. Use it instead of real timers if your handler waits. */
  clock: Clock;
  /** A publisher for handlers that publish directly. */
  publisher: Publisher;
}>;

export type RunSetup<Given> = Scenario &
  Readonly<{
    stage: Stage<Given>;
    makeHandler(effects: Readonly<Record<string, object>>, parts: HandlerParts): Given;
    documents: RunContext['documents'];
  }>;

type StartedProcess = RunningProcess & Readonly<{ service: ProcessHandlers }>;

/** Returns a process that is not stalled, preferably a different process than `processToAvoid`. */
type PickProcess = (processToAvoid?: SimulatedProcess) => StartedProcess;

/** Two processes are needed, so that the second can take over while the first is stalled. */
const MAX_PROCESSES = 2;
const RUN_LIMIT_MS = 3_600_000;
const POLL_INTERVAL_MS = 15_000;

export const inMemoryCaseRunner = <Given>(setup: RunSetup<Given>): CaseRunner => ({
  messages: setup.messages,
  isDeterministic: true,
  order: 'by fault',
  play: (faults, options) => runCase(setup, faults, options),
});

async function runCase<Given>(
  setup: RunSetup<Given>,
  faults: readonly PlannedFault[],
  options: RunOptions,
): Promise<RunResult> {
  const { stage, makeHandler, effects, messages } = setup;
  const runState = createRunState(faults, options.isTraced);
  const { clock } = runState;
  const effectStates = createEffectStates(runState, effects);
  const originalIndices = originalIndicesOf(messages);
  const indexByMessageId = new Map(messages.map(({ id }, index) => [id, originalIndices[index]]));
  const dueTimes = messages.map(dueTimeOf);

  const deliverInternally = ({ topic: _topic, data, ...rest }: OutgoingMessage, index: number): void => {
    const id = `published-${indexByMessageId.size - messages.length + 1}`;
    indexByMessageId.set(id, index);
    const publishTime = new Date(Math.ceil(clock.now()));
    inboundSubscription.receive(
      { ...rest, data: Buffer.from(data), id, publishTime, subscription: SOURCE },
      index,
      0,
    );
  };
  const runObserver = createRunObserver(runState, messages.length, effectStates, (message, index) => {
    const isRouted = openedStage.routes?.(message) === true;
    if (!isRouted && message.topic !== TOPIC) return false;
    const deliverAt = isRouted ? message.attributes[ATTRIBUTE.deliverAt] : undefined;
    if (deliverAt === undefined) deliverInternally(message, index);
    else {
      const dueMessage = {
        ...message,
        attributes: omitAttributes(message.attributes, [ATTRIBUTE.deliverAt]),
      };
      clock.after(
        Date.parse(deliverAt) - clock.now(),
        () => isFinished() || deliverInternally(dueMessage, index),
      );
    }
    return true;
  });

  const processes: StartedProcess[] = [];
  let startCount = 0;
  const startProcessInSlot = (slot: number): StartedProcess => {
    startCount += 1;
    const machine = startSimulatedProcess(runState, `process-${startCount}`);
    const publisher = runObserver.publisherFor(machine);
    const doubles = Object.fromEntries(
      [...effectStates].map(([name, service]) => [name, service.doubleFor(machine)]),
    );
    const service = openedStage.start(
      machine,
      publisher,
      makeHandler(doubles, { clock: machine.clock, publisher }),
    );
    const startedProcess: StartedProcess = { machine, deliver: service.deliver, service };
    processes[slot] = startedProcess;
    machine.onDeath(() => void startProcessInSlot(slot));
    return startedProcess;
  };
  // The second process starts on demand, because most runs need only one process.
  const pickProcess: PickProcess = (processToAvoid) => {
    const availableProcess = processes.find(({ machine }) => machine.isAwake() && machine !== processToAvoid);
    if (availableProcess !== undefined) return availableProcess;
    if (processes.length < MAX_PROCESSES) return startProcessInSlot(processes.length);
    return processes.find(({ machine }) => machine.isAwake()) ?? processes[0] ?? startProcessInSlot(0);
  };
  const openedStage = stage.open({
    world: runState,
    observed: runObserver,
    messages,
    documents: stage.hasDocuments === true ? structuredClone(setup.documents) : {},
    indexOf: (message) => indexByMessageId.get(message.id),
    dueMs: (message) => dueTimes[indexByMessageId.get(message.id) ?? -1],
    run: (kind, index, work) => runInBackground(runState, pickProcess, { kind, index, work }),
  });
  const inboundSubscription = subscription({
    world: runState,
    observed: runObserver,
    pick: pickProcess,
    canOvertake: messages.length > 1 || openedStage.routes !== undefined,
  });
  const isFinished = (): boolean => inboundSubscription.isEmpty() && openedStage.hasWork?.() !== true;

  for (const [index, message] of messages.entries())
    inboundSubscription.receive(message, originalIndices[index] ?? index, index);
  if (await runUntil(isFinished, runState, pickProcess, dueTimes)) {
    for (const { service } of processes) service.stop?.();
    // Let stalled processes resume and late calls arrive.
    await clock.runToIdle(RUN_LIMIT_MS);
  } else {
    const unfinishedWork = inboundSubscription.isEmpty()
      ? 'every message is acknowledged, but stored work is unfinished'
      : 'a message is not acknowledged';
    runState.broke(BUILT_IN_INVARIANTS.ends, `After one virtual hour, ${unfinishedWork}.`);
  }
  openedStage.check?.();
  return evaluateRun(
    setup,
    {
      world: runState,
      observed: runObserver,
      services: effectStates,
      documents: openedStage.documents?.() ?? {},
      before: setup.documents,
    },
    options,
  );
}

/** Advances the clock and runs the background passes. Returns false if the time limit comes before the work ends. */
async function runUntil(
  isFinished: () => boolean,
  runState: RunState,
  pickProcess: PickProcess,
  dueTimes: readonly (number | undefined)[],
): Promise<boolean> {
  const { clock } = runState;
  const startAndDueTimes = [clock.now(), ...dueTimes.filter((due) => due !== undefined)].toSorted(
    (a, b) => a - b,
  );
  /** The wait doubles while no message is due, so a one-month delay takes only about 20 passes. */
  const waitForNextPass = (everyMs: number): Promise<void> => {
    const now = clock.now();
    const previousTimeMs = startAndDueTimes.findLast((timeMs) => timeMs <= now) ?? now;
    const next = startAndDueTimes.find((timeMs) => timeMs > now) ?? now;
    return sleep(clock, Math.max(everyMs, Math.min(now - previousTimeMs, next - now)));
  };
  let isStopped = false;
  const repeatPass = async (kind: string, everyMs: number, passIndex: number): Promise<void> => {
    const work = async ({ passes }: ProcessHandlers) =>
      passes?.[passIndex]
        ?.run()
        .catch((error: unknown) => runState.say(`the ${kind} failed: ${textOf(error)}`));
    for (await waitForNextPass(everyMs); !isStopped; await waitForNextPass(everyMs))
      await runInBackground(runState, pickProcess, { kind, index: undefined, work }).catch(() => undefined);
  };
  for (const [passIndex, { name, everyMs }] of (pickProcess().service.passes ?? []).entries())
    void repeatPass(name, everyMs, passIndex);
  const waitUntilFinished = async (): Promise<true> => {
    while (!isFinished()) {
      // Starts the second process if the first is stalled. A job worker receives no delivery that would start it.
      pickProcess();
      await waitForNextPass(POLL_INTERVAL_MS);
    }
    return true;
  };
  const isDone = await clock
    .until(waitUntilFinished(), Math.max(...startAndDueTimes) - clock.now() + RUN_LIMIT_MS)
    .catch(() => false);
  isStopped = true;
  return isDone;
}

type BackgroundWork<Value> = Readonly<{
  kind: string;
  index: number | undefined;
  work(service: ProcessHandlers): Promise<Value>;
}>;

/** Runs a background pass or a task in a simulated process. Rejects if that process dies. */
function runInBackground<Value>(
  runState: RunState,
  pickProcess: PickProcess,
  backgroundWork: BackgroundWork<Value>,
  processToAvoid?: SimulatedProcess,
): Promise<Value> {
  return new Promise((resolve, reject) => {
    const { machine, service } = pickProcess(processToAvoid);
    const activity = runState.begin(backgroundWork.kind, backgroundWork.index, (afterMs) => {
      runState.clock.after(
        afterMs,
        () => void runInBackground(runState, pickProcess, backgroundWork, machine).catch(() => undefined),
      );
    });
    machine.onDeath(() => reject(new Error('the process has died')));
    runState.within(activity, () =>
      machine.run(() => void backgroundWork.work(service).then(resolve, reject)),
    );
  });
}

/** Returns no due time for a message with invalid attributes, because the stage rejects it. */
function dueTimeOf(message: Message): number | undefined {
  try {
    return parseDeliveryOptions(message).deliverAtMs;
  } catch {
    return undefined;
  }
}
