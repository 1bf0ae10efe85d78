/** `pipeline`: applies delayed delivery, then ordering, then deduplication. */
import type { Ports } from '../clients.ts';
import type { Config } from '../config.ts';
import type { Stages } from './forwarding.ts';
import { later, laterSweeps, retryLaterStage } from './later.ts';
import { once } from './once.ts';
import { ordered } from './ordered.ts';
import type { Pipeline } from './pipeline.ts';

export function wholePipeline(config: Config, ports: Ports, policies: Stages): Pipeline {
  const { sweeps, ...rest } = ordered(config, ports, {
    ...policies,
    retryLater: retryLaterStage(config, ports),
    later: later(config, ports),
    once: once(config, ports),
  });
  return { ...rest, sweeps: { ...sweeps, ...laterSweeps(ports) } };
}
