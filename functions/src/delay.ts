/** `delay`: each message is forwarded when it is due. */
import type { Ports } from './clients/index.ts';
import type { Config } from './config/index.ts';
import { forwardingHandler, type Stages } from './pipelines/forwarding.ts';
import { delayStage, delaySweeps } from './pipelines/delay-stage.ts';
import type { Pipeline } from './pipelines/pipeline.ts';

export const delayPipeline = (config: Config, ports: Ports, policies: Stages): Pipeline => ({
  handler: forwardingHandler(
    config,
    ports,
    // Debounce sets each message's due time and schedules the message itself, so `guarded` rejects it with `later`.
    policies.debounce ? policies : { ...policies, later: delayStage(config, ports) },
  ),
  sweeps: delaySweeps(ports),
});
