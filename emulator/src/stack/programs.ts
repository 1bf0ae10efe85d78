/**
 * What the toolkit runs beside the servers: the functions and the republisher as processes, the topology that connects
 * them, and the sweep. They end with the stack.
 */
import { randomUUID } from 'node:crypto';
import type { Child } from './child.ts';
import { type ChildSettings, functionChild, hostChild, republisherChild } from './children.ts';
import type { Closers } from './closers.ts';
import { deploymentApi } from './deployment-api.ts';
import { describeToolkit } from './description.ts';
import type { Extended, Sight } from './extension.ts';
import { provision, type ProvisionPorts } from './provision.ts';
import type { Stack } from './stack-types.ts';
import { startSweeping, type Swept } from './sweeping.ts';
import { type FunctionName, FUNCTIONS, inputOf, subscriptionName } from './topology.ts';
import { startSampling } from './traffic-samples.ts';

export type FunctionUrls = Readonly<Record<FunctionName, string>>;

export type Programs = Readonly<{
  functions: Readonly<{
    /**
     * SIGKILL to these, or to all of them, as if their instances had crashed. Resolves when they are gone. Without
     * `isolate` they share a process, so they die and start together.
     */
    kill(...names: readonly FunctionName[]): Promise<void>;
    /** Starts these, or all of them, again where they were. Resolves when they are ready. */
    start(...names: readonly FunctionName[]): Promise<void>;
  }>;
  extended: Extended;
}>;

export type ProgramSettings = Omit<ChildSettings, 'runName'> &
  Pick<ProvisionPorts, 'pushRetryPolicy' | 'keepDeadLetters'> &
  Readonly<{ addresses: Stack['addresses']; isolate: boolean; swept: Swept | undefined }>;

/** Resolves when all of them listen and the topology is there. */
export async function startPrograms(
  settings: ProgramSettings,
  urls: FunctionUrls,
  closers: Closers,
  { looks, now }: Sight,
): Promise<Programs> {
  const { log } = settings;
  const connect = (): Promise<void> => provision({ ...settings, functions: urls });
  const childSettings = { ...settings, runName: `local-${randomUUID()}` };
  const host = settings.isolate ? undefined : hostChild(childSettings);
  const functions = new Map(FUNCTIONS.map((name) => [name, host ?? functionChild(name, childSettings)]));
  const these = (names: readonly FunctionName[]): readonly Child[] => [
    ...new Set((names.length === 0 ? FUNCTIONS : names).flatMap((name) => functions.get(name) ?? [])),
  ];
  const republisher = republisherChild(childSettings);
  const children = [...these(FUNCTIONS), republisher];
  closers.add(async () => void (await Promise.all(children.map((child) => child.stop()))));
  await Promise.all([...children.map((child) => child.start()), connect()]);
  const sweeps = startSweeping(urls, log, settings.swept);
  closers.add(() => sweeps.close());
  const description = describeToolkit(childSettings);
  const sources = description.functions.map(({ kind }) => subscriptionName(`${inputOf(kind)}-sub`));
  const samples = startSampling(looks.pubsub, sources, now);
  closers.add(samples.close);
  return {
    functions: {
      kill: async (...names) => void (await Promise.all(these(names).map((child) => child.kill()))),
      start: async (...names) => void (await Promise.all(these(names).map((child) => child.start()))),
    },
    extended: {
      handle: deploymentApi({ description, looks, now, sweeps, republisher, samples }),
      inFlight: () => sweeps.running(),
      // Messages of streams that were to be tried again on the way are tried before a test looks.
      afterMove: () => sweeps.once(),
      // What was loaded may come from a stack without this topology.
      afterLoad: connect,
      isIdle: async () => !(await Promise.all(children.map((child) => child.isIdle()))).includes(false),
    },
  };
}
