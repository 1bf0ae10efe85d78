/** Starts a stack with a topology's resources and functions. If any part fails to start, nothing is left running. */
import { pathToFileURL } from 'node:url';
import { programPath } from '../assets.ts';
import { assertFree } from '../edge/grpc-server.ts';
import type { Trigger } from '../firestore/index.ts';
import { freePorts } from '../free-ports.ts';
import { adoptState } from './adopt-state.ts';
import type { ChildSettings } from './children.ts';
import type { OpenDesk } from './desk.ts';
import type { Looks } from './inspectors.ts';
import { openStack } from './open-stack.ts';
import { type FunctionControl, type Programs, startPrograms } from './programs.ts';
import { LISTENERS } from './services.ts';
import type { StackOptions } from './stack-options.ts';
import type { Stack, StackAddresses } from './stack-types.ts';
import type { FunctionUrls, LocalTopology } from './topology.ts';

export type TopologyOptions = Omit<StackOptions, 'services' | 'project' | 'appEngine' | 'seed'> &
  Readonly<{
    outcomes?: boolean;
    isolate?: boolean;
    swept?: readonly string[];
    /** Returns additional Firestore triggers. It is called once the functions' URLs are known. */
    functionTriggers?: (urls: FunctionUrls) => readonly Trigger[];
    /** External stores that the stack does not control. If set, the state cannot be saved, loaded or reset. */
    outside?: ExternalStores;
  }>;

type ExternalStores = Readonly<{
  /** The reason why the state cannot be saved. It completes the error message "Cannot save the state, because …". */
  unsavable: string;
  addresses: Readonly<{ postgres?: string }>;
  /** Variables for Desk. They can hold passwords. */
  secrets: Readonly<Record<string, string>>;
}>;

export type RunningTopology = Omit<Stack, 'addresses'> &
  Readonly<{
    addresses: StackAddresses & Readonly<{ functions: FunctionUrls; republisher?: string }>;
    functions: FunctionControl;
    looks: Looks;
  }>;

export async function startTopology(
  topology: LocalTopology,
  options: TopologyOptions,
): Promise<RunningTopology> {
  const { outcomes = false, isolate = false, swept, functionTriggers, outside, ...stackOptions } = options;
  const urls = await chooseUrls(topology, options.portBase);
  const { database, prefix } = topology.app.firestore;
  let programs: Programs | undefined;
  let controlUrl = '';
  let looks: Looks = {};
  const stack = await openStack(
    {
      ...stackOptions,
      project: topology.project,
      ...(topology.republisher && { appEngine: urls.republisher }),
      triggers: [...(options.triggers ?? []), ...(functionTriggers?.(urls.functions) ?? [])],
    },
    {
      addresses: {
        functions: urls.functions,
        ...(topology.republisher && { republisher: urls.republisher }),
        ...outside?.addresses,
      },
      saved: { functions: urls.functions },
      desk: loadDesk,
      secrets: { FIRESTORE_DATABASE: database, COLLECTION_PREFIX: prefix, ...outside?.secrets },
      adopt: (saved) => adoptState(saved, topology, urls.functions, controlUrl),
      ...(outside && { unsavable: outside.unsavable }),
      async start(addresses, closers, log, view) {
        controlUrl = addresses.control;
        looks = view.looks;
        programs = await startPrograms(
          { topology, urls, addresses, log, outcomes, isolate, swept },
          closers,
          view,
        );
        return programs.extended;
      },
    },
  );
  if (programs === undefined) throw new Error('The programs of the stack were not started.');
  return {
    ...stack,
    addresses: stack.addresses as RunningTopology['addresses'],
    functions: programs.functions,
    looks,
  };
}

async function loadDesk(): Promise<OpenDesk> {
  const deskModule = (await import(pathToFileURL(programPath('desk')).href)) as Readonly<{
    localDesk: OpenDesk;
  }>;
  return deskModule.localDesk;
}

/**
 * Chooses the URLs of the republisher and the functions. Their ports follow the servers' ports. A `portBase` of 0 means
 * free ports.
 */
async function chooseUrls({ functions }: LocalTopology, portBase = 0): Promise<ChildSettings['urls']> {
  const programCount = 1 + functions.length;
  const ports =
    portBase === 0
      ? await freePorts(programCount)
      : Array.from({ length: programCount }, (_, index) => portBase + LISTENERS.length + index);
  // Check the ports one at a time, so that the error names the lowest busy port.
  if (portBase !== 0) for (const port of ports) await assertFree(port);
  const urlAt = (index: number): string => `http://127.0.0.1:${ports[index]}`;
  return {
    republisher: urlAt(0),
    functions: Object.fromEntries(functions.map(({ name }, index) => [name, urlAt(index + 1)])),
  };
}
