/** `pipeline`: applies delayed delivery, then ordering, then deduplication. */
import type { Ports } from '../clients.ts';
import type { Config } from '../config.ts';
import type { Stages } from './forwarding.ts';
import { delayStage, delaySweeps, retryLaterStage } from './delay-stage.ts';
import { dedupStage } from './dedup-stage.ts';
import { orderedPipeline } from './ordered.ts';
import type { Pipeline } from './pipeline.ts';

export function combinedPipeline(config: Config, ports: Ports, policies: Stages): Pipeline {
  const { sweeps, ...otherParts } = orderedPipeline(config, ports, {
    ...policies,
    retryLater: retryLaterStage(config, ports),
    later: delayStage(config, ports),
    once: dedupStage(config, ports),
  });
  return { ...otherParts, sweeps: { ...sweeps, ...delaySweeps(ports) } };
}
