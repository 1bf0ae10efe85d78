/**
 * How each function is put together: which guarantees are around the forward, or around the orchestrator of sagas.
 * `guarded` knows the order of the stages. A process serves one function and loads the stages of that one: a cold start
 * pays for what it imports.
 */
import type { Config } from './config.ts';
import type { Ports } from './clients.ts';
import type { Stages } from './pipelines/forwarding.ts';
import type { Pipeline } from './pipelines/pipeline.ts';
import { payloadSweep } from './pipelines/sweeps.ts';

type Assemble = (config: Config, ports: Ports, policies: Stages) => Pipeline;

const ASSEMBLERS: Readonly<Record<Config['name'], () => Promise<Assemble>>> = {
  dedup: async () => (await import('./pipelines/dedup.ts')).dedupPipeline,
  delay: async () => (await import('./pipelines/delay.ts')).delayPipeline,
  fifo: async () => (await import('./pipelines/fifo.ts')).fifoPipeline,
  pipeline: async () => (await import('./pipelines/whole.ts')).wholePipeline,
  saga: async () => (await import('./pipelines/saga.ts')).sagaPipeline,
};

/** Rejects with ConfigError where a port that the function needs was not given. */
export async function pipeline(config: Config, ports: Ports): Promise<Pipeline> {
  const assemble = await ASSEMBLERS[config.name]();
  const policies =
    config.policies && (await import('./pipelines/policies.ts')).policyStages(config.policies, config, ports);
  const { sweeps, ...rest } = assemble(config, ports, policies ?? {});
  const { outbox } = ports;
  if (outbox === undefined) return { ...rest, sweeps };
  return { ...rest, sweeps: { ...payloadSweep(outbox), ...sweeps, outbox: outbox.sweep } };
}
