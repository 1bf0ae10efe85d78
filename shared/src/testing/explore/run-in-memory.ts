/**
 * Executes one run in memory: it delivers the messages and injects the planned faults. The run must finish within one
 * virtual hour after the last message is due.
 */
import { ATTRIBUTE, parseDeliveryOptions, without } from '../../core/attributes.ts';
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

/** Returns a process that is not stalled, preferably a different process than `avoid`. */
type PickProcess = (avoid?: SimulatedProcess) => StartedProcess;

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
  const world = createRunState(faults, options.isTraced);
  const { clock } = world;
  const services = createEffectStates(world, effects);
  const originalIndices = originalIndicesOf(messages);
  const indexByMessageId = new Map(messages.map(({ id }, index) => [id, originalIndices[index]]));
  const dueTimes = messages.map(dueTimeOf);

  const deliverInternally = ({ topic: _topic, data, ...rest }: OutgoingMessage, index: number): void => {
    const id = `published-${indexByMessageId.size - messages.length + 1}`;
    indexByMessageId.set(id, index);
    const publishTime = new Date(Math.ceil(clock.now()));
    inbound.receive({ ...rest, data: Buffer.from(data), id, publishTime, subscription: SOURCE }, index, 0);
  };
  const observed = createRunObserver(world, messages.length, services, (message, index) => {
    const isRouted = openStage.routes?.(message) === true;
    if (!isRouted && message.topic !== TOPIC) return false;
    const deliverAt = isRouted ? message.attributes[ATTRIBUTE.deliverAt] : undefined;
    if (deliverAt === undefined) deliverInternally(message, index);
    else {
      const due = { ...message, attributes: without(message.attributes, [ATTRIBUTE.deliverAt]) };
      clock.after(Date.parse(deliverAt) - clock.now(), () => isFinished() || deliverInternally(due, index));
    }
    return true;
  });

  const processes: StartedProcess[] = [];
  let startCount = 0;
  const start = (slot: number): StartedProcess => {
    startCount += 1;
    const machine = startSimulatedProcess(world, `process-${startCount}`);
    const publisher = observed.publisherFor(machine);
    const doubles = Object.fromEntries(
      [...services].map(([name, service]) => [name, service.doubleFor(machine)]),
    );
    const service = openStage.start(
      machine,
      publisher,
      makeHandler(doubles, { clock: machine.clock, publisher }),
    );
    const started: StartedProcess = { machine, deliver: service.deliver, service };
    processes[slot] = started;
    machine.onDeath(() => void start(slot));
    return started;
  };
  // The second process starts on demand, because most runs need only one process.
  const pickProcess: PickProcess = (avoid) => {
    const chosen = processes.find(({ machine }) => machine.isAwake() && machine !== avoid);
    if (chosen !== undefined) return chosen;
    if (processes.length < MAX_PROCESSES) return start(processes.length);
    return processes.find(({ machine }) => machine.isAwake()) ?? processes[0] ?? start(0);
  };
  const openStage = stage.open({
    world,
    observed,
    messages,
    documents: stage.hasDocuments === true ? structuredClone(setup.documents) : {},
    indexOf: (message) => indexByMessageId.get(message.id),
    dueMs: (message) => dueTimes[indexByMessageId.get(message.id) ?? -1],
    run: (kind, index, work) => runInBackground(world, pickProcess, { kind, index, work }),
  });
  const inbound = subscription({
    world,
    observed,
    pick: pickProcess,
    canOvertake: messages.length > 1 || openStage.routes !== undefined,
  });
  const isFinished = (): boolean => inbound.isEmpty() && openStage.hasWork?.() !== true;

  for (const [index, message] of messages.entries())
    inbound.receive(message, originalIndices[index] ?? index, index);
  if (await runUntil(isFinished, world, pickProcess, dueTimes)) {
    for (const { service } of processes) service.stop?.();
    // Let stalled processes resume and late calls arrive.
    await clock.runToIdle(RUN_LIMIT_MS);
  } else {
    const unfinishedWork = inbound.isEmpty()
      ? 'every message is acknowledged, but stored work is unfinished'
      : 'a message is not acknowledged';
    world.broke(BUILT_IN_INVARIANTS.ends, `After one virtual hour, ${unfinishedWork}.`);
  }
  openStage.check?.();
  return evaluateRun(
    setup,
    { world, observed, services, documents: openStage.documents?.() ?? {}, before: setup.documents },
    options,
  );
}

/** Advances the clock and runs the background passes. Returns false if the time limit comes before the work ends. */
async function runUntil(
  isFinished: () => boolean,
  world: RunState,
  pickProcess: PickProcess,
  dueTimes: readonly (number | undefined)[],
): Promise<boolean> {
  const { clock } = world;
  const startAndDueTimes = [clock.now(), ...dueTimes.filter((due) => due !== undefined)].toSorted(
    (a, b) => a - b,
  );
  /** The wait doubles while no message is due, so a one-month delay takes only about 20 passes. */
  const waitForNextPass = (everyMs: number): Promise<void> => {
    const now = clock.now();
    const last = startAndDueTimes.findLast((milestone) => milestone <= now) ?? now;
    const next = startAndDueTimes.find((milestone) => milestone > now) ?? now;
    return sleep(clock, Math.max(everyMs, Math.min(now - last, next - now)));
  };
  let isStopped = false;
  const repeatPass = async (kind: string, everyMs: number, passIndex: number): Promise<void> => {
    const work = async ({ passes }: ProcessHandlers) =>
      passes?.[passIndex]?.run().catch((error: unknown) => world.say(`the ${kind} failed: ${textOf(error)}`));
    for (await waitForNextPass(everyMs); !isStopped; await waitForNextPass(everyMs))
      await runInBackground(world, pickProcess, { kind, index: undefined, work }).catch(() => undefined);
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
  world: RunState,
  pickProcess: PickProcess,
  background: BackgroundWork<Value>,
  avoid?: SimulatedProcess,
): Promise<Value> {
  return new Promise((resolve, reject) => {
    const { machine, service } = pickProcess(avoid);
    const activity = world.begin(background.kind, background.index, (afterMs) => {
      world.clock.after(
        afterMs,
        () => void runInBackground(world, pickProcess, background, machine).catch(() => undefined),
      );
    });
    machine.onDeath(() => reject(new Error('the process has died')));
    world.within(activity, () => machine.run(() => void background.work(service).then(resolve, reject)));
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
