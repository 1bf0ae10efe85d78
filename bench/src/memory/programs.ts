/** Describes each packaged program with its deployed settings, which the config loader derives as Terraform does. */
import { copyFile, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import type { StartOptions } from 'pubsub-guarantees-packaging/started';
import {
  deriveTopology,
  loadConfig,
  serviceSettings,
  type Topology,
} from '../../../deploy/src/config/index.ts';
import { DEPLOYABLES, PROXY } from '../../../packaging/src/deployables.ts';
import { PLATFORM_HEAP } from '../../../packaging/src/deployed/planned-programs.ts';
import { deployedFiles, writePackage } from '../../../packaging/src/package.ts';
import { ENDPOINT_ORIGIN } from '../../../tests/src/deployed/front.ts';
import { AUDIENCE, CALLER } from '../app/environment.ts';
import { buildPrograms, programPath } from '../build-programs.ts';
import { DEPLOYED_CONCURRENCY } from '../pushes.ts';

export type Program = StartOptions &
  Readonly<{
    memoryMib: number;
    /** The variables by which a process recognizes its platform. */
    platform: Readonly<Record<string, string>>;
    concurrency: number;
    hasStreams: boolean;
    /** The path that Cloud Scheduler calls every minute, if any. */
    sweepPath?: string;
    input:
      | Readonly<{ kind: 'push'; subscription: string; path: string; delay?: string }>
      | Readonly<{ kind: 'pull'; topic: string }>
      | Readonly<{ kind: 'task' }>;
  }>;

const ROOT = join(import.meta.dirname, '../../..');
const OUT = join(ROOT, 'build/bench');
/** The republisher module's options for an App Engine F1 instance, which has 384 MB. */
const F1_HEAP = '--max-semi-space-size=8 --max-old-space-size=256';
/** Both routes add this to the variables of the functions and the republisher. */
const ALLOCATOR = { MALLOC_MMAP_THRESHOLD_: '131072' };
/** The sizing rule for 512 MiB keeps `concurrency` times message size below 50 MB, and the largest message has 9 MB. */
const PULL_CONCURRENCY = 5;

export const TOPOLOGY: Topology = deriveTopology(loadConfig(join(import.meta.dirname, 'deployment.yaml')));

const withPlatformHeap = (env: Program['env']): Program['env'] => ({
  ...env,
  NODE_OPTIONS: `${PLATFORM_HEAP} ${env['NODE_OPTIONS'] ?? ''}`,
});

const functions = TOPOLOGY.functions.map(
  ({ name, kind, subscription, variables, swept }): [string, Program] => {
    const hasStreams = 'WAKE_QUEUE' in variables;
    const wakeVariables = hasStreams && { WAKE_URL: AUDIENCE, WAKE_SERVICE_ACCOUNT: CALLER };
    const program: Program = {
      folder: join(OUT, 'functions'),
      target: kind,
      env: withPlatformHeap({ ...variables, ...wakeVariables, ...ALLOCATOR }),
      memoryMib: 512,
      platform: { K_SERVICE: name },
      concurrency: DEPLOYED_CONCURRENCY,
      hasStreams,
      ...(swept && { sweepPath: '/sweep' }),
      input: {
        kind: 'push',
        subscription,
        path: '/',
        ...(kind === 'delay' && { delay: '3600' }),
      },
    };
    return [name, program];
  },
);

const republisher: Program = {
  folder: join(OUT, 'republisher'),
  env: { ...TOPOLOGY.republisher?.variables, ...ALLOCATOR, GAE_ENV: 'standard', NODE_OPTIONS: F1_HEAP },
  memoryMib: 366,
  platform: { GAE_INSTANCE: 'instance-1' },
  concurrency: DEPLOYED_CONCURRENCY,
  hasStreams: false,
  input: { kind: 'task' },
};

const services = TOPOLOGY.services.map((service): [string, Program] => {
  const { name, proxy, endpoint, variables, subscribers } = service;
  const [subscriber = ''] = subscribers;
  const settings = serviceSettings(TOPOLOGY.app, service, { origin: AUDIENCE, caller: CALLER });
  const program: Program = {
    folder: join(OUT, proxy ? 'proxy' : 'service'),
    env: withPlatformHeap({
      ...variables,
      PUBSUB_GUARANTEES: JSON.stringify(settings),
      SUBSCRIBER: subscriber,
      ...(proxy && { PUSH_URL: ENDPOINT_ORIGIN }),
      ...(!endpoint && { CONCURRENCY: String(PULL_CONCURRENCY) }),
    }),
    memoryMib: 512,
    platform: endpoint ? { K_SERVICE: name } : { CLOUD_RUN_WORKER_POOL: name },
    concurrency: endpoint ? DEPLOYED_CONCURRENCY : PULL_CONCURRENCY,
    hasStreams: true,
    ...(endpoint && { sweepPath: `${endpoint.path}?sweep` }),
    input: endpoint
      ? { kind: 'push', subscription: subscriber, path: `${endpoint.path}?subscription=${subscriber}` }
      : { kind: 'pull', topic: `${subscriber}-in` },
  };
  return [name, program];
});

export const PROGRAMS: ReadonlyMap<string, Program> = new Map([
  ...functions,
  ['republisher', republisher],
  ...services,
]);

export async function packagePrograms(): Promise<void> {
  await buildPrograms();
  await mkdir(join(OUT, 'service'), { recursive: true });
  await copyFile(programPath('app-reporter'), join(OUT, 'service/index.js'));
  for (const deployable of [...DEPLOYABLES, PROXY])
    await writePackage(await deployedFiles(ROOT, deployable), deployable.name, OUT);
}

/** An older release's build of `program`. It rejects today's default of `STRICT_ATTRIBUTES`, so it uses its own. */
export function releasedProgram(program: Program, folder: string): Program {
  const { STRICT_ATTRIBUTES: _, ...env } = program.env;
  return { ...program, env, folder };
}
