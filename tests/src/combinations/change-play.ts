/** Simulates a config edit and its rollback on the same stores. Each phase begins with random faults. */
import { reloadWarnings, withLeftovers } from '../../../emulator/src/commands/dev/reload.ts';
import {
  type Config,
  type DerivedFunction,
  deriveTopology,
  findRiskyEdits,
} from '../../../deploy/src/config/index.ts';
import type { Message } from '#shared/core/message.ts';
import { settle } from '#shared/receive/settle.ts';
import { Broker } from './broker.ts';
import { type ConfigEdit, CONSUMER } from './change-cases.ts';
import { FAILING, MINUTE_MS, PHASE, type Probe, probesFor } from './change-traffic.ts';
import { functionProgram, type Receiver, republisherProgram, subscriberProgram } from './programs.ts';
import { type Instance, Service } from './service.ts';
import { createWorld, type World } from './world.ts';

const PHASE_MS = PHASE * MINUTE_MS;
const FAULTS_MS = 10_000;
const STEP_MS = 20_000;

/** Whether `deploy` has a reason to stop other than the risks in the config model's table. */
export const isRejected = (before: Config, after: Config): boolean =>
  reloadWarnings(before, after).length >
  findRiskyEdits({ ...before.functions, ...before.subscribers }, { ...after.functions, ...after.subscribers })
    .length;

const settingsOf = (config: Config) => config.subscribers[CONSUMER] ?? config.functions[CONSUMER] ?? {};
const idOf = ({ data }: Pick<Message, 'data'>): string => JSON.parse(String(data)).id;

function programOf(config: Config, alter = (derived: DerivedFunction): DerivedFunction => derived) {
  const topology = deriveTopology(config);
  const [derived] = topology.functions;
  return derived ? functionProgram(alter(derived)) : subscriberProgram(topology, CONSUMER, false);
}

/** The returned function resolves with the harmed probes. If `deploy` rejects the rollback, the new config restarts. */
export function changePlayer(
  { before, after }: ConfigEdit,
  alterFirst?: (derived: DerivedFunction) => DerivedFunction,
): (seed: number) => Promise<readonly Probe[]> {
  const topology = withLeftovers(deriveTopology(after), deriveTopology(before));
  const programs = [
    programOf(before, alterFirst),
    programOf(after),
    programOf(isRejected(after, before) ? after : before),
  ];
  const probes = probesFor(settingsOf(before), settingsOf(after));

  return async (seed) => {
    const faultyWorld = createWorld(seed);
    const { clock, stores } = faultyWorld;
    const world: World = {
      ...faultyWorld,
      goesWrong: (probability) =>
        clock.monotonic() % PHASE_MS < FAULTS_MS && faultyWorld.goesWrong(probability),
    };
    const broker = new Broker(world, topology, false);
    const runs = new Map(probes.map(({ id }) => [id, [] as number[]]));
    const recordRun = (message: Pick<Message, 'data'>): void =>
      void runs.get(idOf(message))?.push(clock.monotonic() / MINUTE_MS);
    broker.watch((topic, message) => topic === 'target' && recordRun(message));
    const republisher =
      topology.republisher &&
      new Service(
        world,
        broker,
        { name: 'republisher', instances: 1 },
        republisherProgram(topology.project, topology.republisher),
      );
    stores.tasks.dispatchTo(
      async ({ body, scheduleTimeMs: etaMs }, retryCount) =>
        (await republisher?.request((run) => run({ body, etaMs, retryCount }))) ?? { status: 503 },
      5_000,
    );
    for (const { at, ...message } of probes.flatMap(({ publishes }) => publishes))
      clock.after(at * MINUTE_MS, () => broker.publish({ topic: 'source', ...message }, 'publisher'));

    for (const [phase, start] of programs.entries()) {
      const instances: Instance[] = [];
      const service = new Service<Receiver>(world, broker, { name: CONSUMER, instances: 1 }, (instance) => {
        instances.push(instance);
        return start(instance, async (message) => {
          if (phase === 0 && idOf(message) === FAILING.id) throw new Error('The handler failed.');
          recordRun(message);
        });
      });
      for (const { name, retry } of topology.subscriptions) {
        broker.subscribe(name, async (message) => {
          // Only a dead-letter subscription has no retry policy.
          if (retry === undefined) return 'ack';
          const outcome = await service.request((run) => run(message));
          return outcome === undefined ? 'nack' : settle(outcome);
        });
      }
      for (let elapsedMs = 0; elapsedMs < PHASE_MS; elapsedMs += STEP_MS) {
        await service.replenish();
        await republisher?.replenish();
        await clock.advance(STEP_MS);
      }
      for (const { process } of instances) process.crash();
    }
    return probes.filter((probe) => !probe.isIntact(runs.get(probe.id) ?? []));
  };
}
