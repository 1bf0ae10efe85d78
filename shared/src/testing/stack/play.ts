/**
 * Executes one run on the local stack. The kit delivers one message at a time to a real process, so every gRPC call
 * belongs to that delivery and no timer is needed to detect the end. Between rounds of deliveries, it moves the clock
 * past the leases and runs the service's sweep.
 */
import { refusedAs, TransientError } from '../../core/errors.ts';
import type { FaultKind, PlannedFault } from '../explore/case-name.ts';
import { openServices } from '../explore/effect.ts';
import { AFTER, AGAIN_MS, announce, type Call, STALL_MS } from '../explore/machine.ts';
import { observe } from '../explore/observed.ts';
import { judge, type Played, type RunOptions, type Scenario } from '../explore/verdict.ts';
import { type Activity, DELIVERY, newWorld, PROMISES, type StepKind } from '../explore/world.ts';
import {
  ACTIONS,
  kindOf,
  type LocalStack,
  publishedBy,
  type Rpc,
  type RpcVerdict,
  resourceOf,
} from './local-stack.ts';
import type { Processes, ServiceProcess } from './processes.ts';
import type { Answer, EffectCall, ToService } from './protocol.ts';

export type StackPlot = Scenario & Readonly<{ stack: LocalStack; processes: Processes }>;

/** A delivery or a sweep in its process. `index` is the place of a delivery's message. */
type Work = Readonly<{ process: ServiceProcess; activity: Activity; index: number | undefined }>;

/** The pauses after the rounds of deliveries: each longer than a lease, and an hour together. */
const PAUSES_MS = [75_000, 75_000, 150_000, 300_000, 600_000, 1_200_000, 1_200_000];
/** A gRPC call does not identify its message, so all work counts toward the first message and totals are compared. */
const ALL = 0;

/**
 * A crash after a call leaves the same state as a crash before the next step, so it runs only if `EXPLORE` names it.
 * Late calls are not supported on the stack.
 */
const NOT_SEARCHED: ReadonlySet<FaultKind> = new Set(['crash-after', 'late']);

export async function playOnStack(
  plot: StackPlot,
  faults: readonly PlannedFault[],
  options: RunOptions,
): Promise<Played> {
  const { stack, processes, messages } = plot;
  const inMemoryOnly = faults.filter(({ kind }) => kind === 'late' || kind === 'duplicate');
  const world = newWorld(
    faults.filter((fault) => !inMemoryOnly.includes(fault)),
    true,
  );
  const services = openServices(world, plot.effects);
  const observed = observe(world, messages.length, services, () => false);
  const begun = new Set<ServiceProcess>();
  /** The last one runs; those before it have stalled. */
  const working: Work[] = [];

  const setClock = (process: ServiceProcess): void =>
    process.tell({ kind: 'clock', aheadMs: Math.round(stack.clock.now() - Date.now()) });
  const advance = async (milliseconds: number): Promise<void> => {
    await Promise.all([stack.clock.advance(milliseconds), world.clock.advance(milliseconds)]);
    for (const process of begun) setClock(process);
  };

  /** Registers a step and returns its fault. During a stall another process gets the message. A sweep has no faults. */
  const step = async (
    { activity, index }: Work,
    name: string,
    kind: StepKind,
    about: string,
  ): Promise<FaultKind | undefined> => {
    if (index === undefined) return undefined;
    const { fault } = world.within(activity, () => world.step(name, kind));
    const line = fault && announce(fault, name, () => about);
    if (line !== undefined) world.say(line, activity);
    if (fault === 'stall') {
      await advance(STALL_MS);
      await deliver(index);
    }
    return fault;
  };

  const onCall = async (rpc: Rpc): Promise<RpcVerdict> => {
    const work = working.at(-1);
    // Firestore's client does not wait for a rollback, so one may arrive during the next delivery.
    if (work === undefined || rpc.method === 'Rollback') return {};
    const [name, kind] = [`${rpc.service}/${rpc.method}`, kindOf(rpc)];
    const about = `${name} ${resourceOf(rpc)}`;
    const fault = await step(work, name, kind, about);
    const action = fault && ACTIONS[fault];
    if (kind === 'read') {
      if (action === undefined && work.index !== undefined) world.say(about, work.activity);
      return { action };
    }
    const applied = (status: string): void => {
      world.say(`${about} → ${status}${(fault && AFTER[fault]) ?? ''}`, work.activity);
      if (status === 'OK') for (const message of publishedBy(rpc)) observed.sent(message, ALL);
    };
    return { action, applied };
  };

  const onEffect = async (work: Work, { effect, method, args }: EffectCall): Promise<unknown> => {
    const call = async <Value>({ name, kind, about, apply, answer }: Call<Value>): Promise<Value> => {
      const fault = await step(work, name, kind, about());
      if (fault !== 'crash-before' && fault !== 'error') {
        const applying = apply();
        world.say(`${about()} → ${await applying.then(answer, String)}${(fault && AFTER[fault]) ?? ''}`);
        if (fault !== 'crash-after' && fault !== 'lost-reply') return applying;
      }
      if (fault === 'crash-before' || fault === 'crash-after') await work.process.kill();
      throw new TransientError('UNAVAILABLE', `${name} got no reply.`);
    };
    return world.within(work.activity, () => services.get(effect)?.invoke({ call }, method, args));
  };

  /** Has an idle process do one delivery or sweep. The answer is undefined when the process died. */
  const perform = async (
    request: ToService,
    index?: number,
  ): Promise<readonly [Work, Answer | undefined]> => {
    const process = processes.idle();
    if (!begun.has(process)) {
      begun.add(process);
      setClock(process);
      if ((await process.ask({ kind: 'begin', effects: [...services.keys()] })) === undefined)
        throw refusedAs(
          'module',
          `a module that fails to start:\n${process.whyEnded()}\n`,
          'a module that exports service()',
        );
    }
    const work = { process, index, activity: world.begin(index === undefined ? 'sweep' : DELIVERY, ALL) };
    working.push(work);
    const answer = await process.ask(request, (call) => onEffect(work, call));
    working.splice(working.indexOf(work), 1);
    const why = answer === undefined ? process.whyEnded() : undefined;
    if (why !== undefined) world.say(`the process exited unexpectedly: ${why}`, work.activity);
    return [work, answer];
  };

  const deliver = async (index: number): Promise<void> => {
    const message = messages[index];
    if (message === undefined) return;
    const [work, answer] = await perform({ kind: 'deliver', message }, index);
    if (answer === undefined) return;
    if (!answer.isDone) return world.say(answer.text, work.activity);
    const fault = await step(work, 'ack', 'ack', 'ack');
    if (fault === 'crash-before') return work.process.kill();
    if (fault === 'error') return;
    world.say(answer.text, work.activity);
    observed.ended(index, observed.outcomes[index] ?? answer.text);
    if (fault !== 'again') return;
    await advance(AGAIN_MS);
    await deliver(index);
  };

  const comesToAnEnd = async (): Promise<boolean> => {
    for (const pauseMs of PAUSES_MS) {
      for (const index of messages.keys()) if (observed.outcomes[index] === undefined) await deliver(index);
      await advance(pauseMs);
      const [{ activity }, swept] = await perform({ kind: 'sweep' });
      if (swept?.text) world.say(swept.text, activity);
      if (swept?.isDone === true && !observed.outcomes.includes(undefined)) return true;
    }
    return false;
  };

  const detach = stack.faults.attachCaller({ kill: async () => working.at(-1)?.process.kill(), onCall });
  if (!(await comesToAnEnd().finally(detach)))
    world.broke(
      PROMISES.ends,
      'After one virtual hour, a message is not acknowledged or the sweep has unfinished work.',
    );
  const played = await judge(plot, { world, observed, services, documents: stack.documents() }, options);
  return {
    ...played,
    unreached: [...played.unreached, ...inMemoryOnly],
    steps: played.steps.map((one) => ({
      ...one,
      faults: one.faults.filter((kind) => !NOT_SEARCHED.has(kind)),
    })),
    violations: played.violations.map(({ invariant, text }) => ({ invariant, text })),
  };
}
