/**
 * Starts everything that a topology needs in addition to the servers: its resources, functions, republisher and sweeps.
 */
import type { Child } from './child.ts';
import { type ChildSettings, functionChild, createFunctionHostChild, republisherChild } from './children.ts';
import type { Closers } from './closers.ts';
import { deploymentApi } from './deployment-api.ts';
import { describeToolkit } from './description.ts';
import type { RunningExtension, StackView } from './extension.ts';
import { provision } from './provision.ts';
import { startSweeping } from './sweep-scheduler.ts';
import { subscriptionName, urlOfFunction } from './topology.ts';
import { startSampling } from './traffic-samples.ts';

export type FunctionControl<Name extends string = string> = Readonly<{
  /**
   * Sends SIGKILL to the named functions, or to all of them, and resolves when they have exited. Without `isolate`, the
   * functions share a process, so they stop and start together.
   */
  kill(...names: readonly Name[]): Promise<void>;
  /** Restarts the named functions, or all of them, on the same ports. Resolves when they are ready. */
  start(...names: readonly Name[]): Promise<void>;
}>;

export type Programs = Readonly<{ functions: FunctionControl; extended: RunningExtension }>;

export type ProgramSettings = ChildSettings &
  Readonly<{
    isolate: boolean;
    /** The functions to sweep. If undefined, all functions that have a sweep. */
    swept: readonly string[] | undefined;
  }>;

/** Resolves when all programs are listening and all resources exist. */
export async function startPrograms(
  settings: ProgramSettings,
  closers: Closers,
  { looks, now }: StackView,
): Promise<Programs> {
  const { topology, urls, addresses, log } = settings;
  const provisionResources = (): Promise<void> =>
    provision({ topology, addresses, functions: urls.functions });
  const childByFunction = functionChildren(settings);
  const childrenOf = (names: readonly string[]): readonly Child[] => [
    ...new Set(
      names.length === 0
        ? childByFunction.values()
        : names.flatMap((name) => childByFunction.get(name) ?? []),
    ),
  ];
  const republisher = topology.republisher && republisherChild(topology.republisher, settings);
  const children = [...childrenOf([]), ...(republisher ? [republisher] : [])];
  closers.add(async () => void (await Promise.all(children.map((child) => child.stop()))));
  await Promise.all([...children.map((child) => child.start()), provisionResources()]);
  const sweptNames =
    settings.swept ?? topology.functions.filter((each) => each.swept).map(({ name }) => name);
  const sweepScheduler = startSweeping(
    new Map(sweptNames.map((name) => [name, urlOfFunction(name, urls.functions)])),
    log,
  );
  closers.add(() => sweepScheduler.close());
  const sourceSubscriptions = topology.functions.map((each) =>
    subscriptionName(topology.project, each.subscription),
  );
  const samples = startSampling(looks.pubsub, sourceSubscriptions, now);
  closers.add(samples.close);
  return {
    functions: {
      kill: async (...names) => void (await Promise.all(childrenOf(names).map((child) => child.kill()))),
      start: async (...names) => void (await Promise.all(childrenOf(names).map((child) => child.start()))),
    },
    extended: {
      handle: deploymentApi({
        description: describeToolkit(settings),
        looks,
        now,
        sweeps: sweepScheduler,
        republisher,
        samples,
      }),
      inFlight: () => sweepScheduler.running(),
      // Sweep after the clock is advanced, so that streams whose retry became due are retried before a test checks
      // them.
      afterMove: () => sweepScheduler.once(),
      // Provision again, because the loaded state may come from a stack without this topology.
      afterLoad: provisionResources,
      isIdle: async () => !(await Promise.all(children.map((child) => child.isIdle()))).includes(false),
    },
  };
}

/** Returns the process of each function, by name. */
function functionChildren(settings: ProgramSettings): ReadonlyMap<string, Child> {
  let hostProcess: Child | undefined;
  return new Map(
    settings.topology.functions.map((each) => [
      each.name,
      settings.isolate ? functionChild(each, settings) : (hostProcess ??= createFunctionHostChild(settings)),
    ]),
  );
}
