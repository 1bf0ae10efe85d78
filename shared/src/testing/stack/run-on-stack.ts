/**
 * Executes one run on the local stack. The kit delivers one message at a time to a real process, so every gRPC call
 * belongs to that delivery and no timer is needed to detect the end. Between rounds of deliveries, it moves the clock
 * past the leases and runs the service's sweep.
 */
import { describedOptionError, TransientError } from '../../core/errors.ts';
import type { FaultKind, PlannedFault } from '../explore/case-name.ts';
import { createEffectStates } from '../explore/effect.ts';
import {
  RESULT_SUFFIXES,
  REDELIVERY_DELAY_MS,
  describeFault,
  type Call,
  STALL_MS,
} from '../explore/machine.ts';
import { createRunObserver } from '../explore/observed.ts';
import { evaluateRun, type RunResult, type RunOptions, type Scenario } from '../explore/evaluate-run.ts';
import {
  type Activity,
  DELIVERY,
  createRunState,
  BUILT_IN_INVARIANTS,
  type StepKind,
} from '../explore/world.ts';
import {
  RPC_ACTIONS_BY_FAULT,
  kindOf,
  type LocalStack,
  publishedBy,
  type Rpc,
  type RpcDecision,
  resourceOf,
} from './local-stack.ts';
import type { Processes, ServiceProcess } from './processes.ts';
import type { ServiceResponse, EffectCall, ToService } from './protocol.ts';

export type StackRunSetup = Scenario & Readonly<{ stack: LocalStack; processes: Processes }>;

/** A delivery or sweep that a process is running. `index` is the index of the delivered message. */
type ProcessWork = Readonly<{ process: ServiceProcess; activity: Activity; index: number | undefined }>;

/** The waits after each round of deliveries. Each is longer than a lease, and they add up to one hour. */
const ROUND_DELAYS_MS = [75_000, 75_000, 150_000, 300_000, 600_000, 1_200_000, 1_200_000];
/** A gRPC call does not identify its message, so all work counts toward the first message and totals are compared. */
const FIRST_MESSAGE_INDEX = 0;

/**
 * A crash after a call leaves the same state as a crash before the next step, so it runs only if `EXPLORE` names it.
 * Late calls are not supported on the stack.
 */
const UNSEARCHED_FAULT_KINDS: ReadonlySet<FaultKind> = new Set(['crash-after', 'late']);

export async function runOnStack(
  setup: StackRunSetup,
  faults: readonly PlannedFault[],
  options: RunOptions,
): Promise<RunResult> {
  const { stack, processes, messages } = setup;
  const unsupportedFaults = faults.filter(({ kind }) => kind === 'late' || kind === 'duplicate');
  const runState = createRunState(
    faults.filter((fault) => !unsupportedFaults.includes(fault)),
    true,
  );
  const effectStates = createEffectStates(runState, setup.effects);
  const runObserver = createRunObserver(runState, messages.length, effectStates, () => false);
  const initializedProcesses = new Set<ServiceProcess>();
  /** The last entry is running. All earlier entries are stalled. */
  const activeWork: ProcessWork[] = [];

  const setClock = (process: ServiceProcess): void =>
    process.tell({ kind: 'clock', aheadMs: Math.round(stack.clock.now() - Date.now()) });
  const advanceClocks = async (milliseconds: number): Promise<void> => {
    await Promise.all([stack.clock.advance(milliseconds), runState.clock.advance(milliseconds)]);
    for (const process of initializedProcesses) setClock(process);
  };

  /** Registers a step and returns its fault. During a stall another process gets the message. A sweep has no faults. */
  const registerStep = async (
    { activity, index }: ProcessWork,
    name: string,
    kind: StepKind,
    description: string,
  ): Promise<FaultKind | undefined> => {
    if (index === undefined) return undefined;
    const { fault } = runState.within(activity, () => runState.step(name, kind));
    const line = fault && describeFault(fault, name, () => description);
    if (line !== undefined) runState.say(line, activity);
    if (fault === 'stall') {
      await advanceClocks(STALL_MS);
      await deliver(index);
    }
    return fault;
  };

  const onCall = async (rpc: Rpc): Promise<RpcDecision> => {
    const work = activeWork.at(-1);
    // Firestore's client does not wait for a rollback, so one may arrive during the next delivery.
    if (work === undefined || rpc.method === 'Rollback') return {};
    const [name, kind] = [`${rpc.service}/${rpc.method}`, kindOf(rpc)];
    const description = `${name} ${resourceOf(rpc)}`;
    const fault = await registerStep(work, name, kind, description);
    const action = fault && RPC_ACTIONS_BY_FAULT[fault];
    if (kind === 'read') {
      if (action === undefined && work.index !== undefined) runState.say(description, work.activity);
      return { action };
    }
    const onApplied = (status: string): void => {
      runState.say(`${description} → ${status}${(fault && RESULT_SUFFIXES[fault]) ?? ''}`, work.activity);
      if (status === 'OK')
        for (const message of publishedBy(rpc)) runObserver.sent(message, FIRST_MESSAGE_INDEX);
    };
    return { action, applied: onApplied };
  };

  const onEffect = async (work: ProcessWork, { effect, method, args }: EffectCall): Promise<unknown> => {
    const callAsStep = async <Value>({ name, kind, about, apply, answer }: Call<Value>): Promise<Value> => {
      const fault = await registerStep(work, name, kind, about());
      if (fault !== 'crash-before' && fault !== 'error') {
        const pendingResult = apply();
        runState.say(
          `${about()} → ${await pendingResult.then(answer, String)}${(fault && RESULT_SUFFIXES[fault]) ?? ''}`,
        );
        if (fault !== 'crash-after' && fault !== 'lost-reply') return pendingResult;
      }
      if (fault === 'crash-before' || fault === 'crash-after') await work.process.kill();
      throw new TransientError('UNAVAILABLE', `${name} got no reply.`);
    };
    return runState.within(work.activity, () =>
      effectStates.get(effect)?.invoke({ call: callAsStep }, method, args),
    );
  };

  /** Runs one delivery or sweep in an idle process. The response is undefined if the process died. */
  const runInIdleProcess = async (
    request: ToService,
    index?: number,
  ): Promise<readonly [ProcessWork, ServiceResponse | undefined]> => {
    const process = processes.idle();
    if (!initializedProcesses.has(process)) {
      initializedProcesses.add(process);
      setClock(process);
      if ((await process.ask({ kind: 'begin', effects: [...effectStates.keys()] })) === undefined)
        throw describedOptionError(
          'module',
          `a module that fails to start:\n${process.describeExit()}\n`,
          'a module that exports service()',
        );
    }
    const work = {
      process,
      index,
      activity: runState.begin(index === undefined ? 'sweep' : DELIVERY, FIRST_MESSAGE_INDEX),
    };
    activeWork.push(work);
    const response = await process.ask(request, (call) => onEffect(work, call));
    activeWork.splice(activeWork.indexOf(work), 1);
    const exitReason = response === undefined ? process.describeExit() : undefined;
    if (exitReason !== undefined)
      runState.say(`the process exited unexpectedly: ${exitReason}`, work.activity);
    return [work, response];
  };

  const deliver = async (index: number): Promise<void> => {
    const message = messages[index];
    if (message === undefined) return;
    const [work, deliveryResponse] = await runInIdleProcess({ kind: 'deliver', message }, index);
    if (deliveryResponse === undefined) return;
    if (!deliveryResponse.isDone) return runState.say(deliveryResponse.text, work.activity);
    const fault = await registerStep(work, 'ack', 'ack', 'ack');
    if (fault === 'crash-before') return work.process.kill();
    if (fault === 'error') return;
    runState.say(deliveryResponse.text, work.activity);
    runObserver.ended(index, runObserver.outcomes[index] ?? deliveryResponse.text);
    if (fault !== 'again') return;
    await advanceClocks(REDELIVERY_DELAY_MS);
    await deliver(index);
  };

  const runUntilFinished = async (): Promise<boolean> => {
    for (const delayMs of ROUND_DELAYS_MS) {
      for (const index of messages.keys())
        if (runObserver.outcomes[index] === undefined) await deliver(index);
      await advanceClocks(delayMs);
      const [{ activity }, sweepResponse] = await runInIdleProcess({ kind: 'sweep' });
      if (sweepResponse?.text) runState.say(sweepResponse.text, activity);
      if (sweepResponse?.isDone === true && !runObserver.outcomes.includes(undefined)) return true;
    }
    return false;
  };

  const detachCaller = stack.faults.attachCaller({
    kill: async () => activeWork.at(-1)?.process.kill(),
    onCall,
  });
  if (!(await runUntilFinished().finally(detachCaller)))
    runState.broke(
      BUILT_IN_INVARIANTS.ends,
      'After one virtual hour, a message is not acknowledged or the sweep has unfinished work.',
    );
  const runResult = await evaluateRun(
    setup,
    { world: runState, observed: runObserver, services: effectStates, documents: stack.documents() },
    options,
  );
  return {
    ...runResult,
    unreached: [...runResult.unreached, ...unsupportedFaults],
    steps: runResult.steps.map((recordedStep) => ({
      ...recordedStep,
      faults: recordedStep.faults.filter((kind) => !UNSEARCHED_FAULT_KINDS.has(kind)),
    })),
    violations: runResult.violations.map(({ invariant, text }) => ({ invariant, text })),
  };
}
