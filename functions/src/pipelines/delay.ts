/** `delay`: each message is forwarded when it is due. */
import type { Ports } from '../clients.ts';
import type { Config } from '../config.ts';
import { forwardingHandler, type Stages } from './forwarding.ts';
import { delayStage, delaySweeps } from './delay-stage.ts';
import type { Pipeline } from './pipeline.ts';

export const delayPipeline = (config: Config, ports: Ports, policies: Stages): Pipeline => ({
  handler: forwardingHandler(
    config,
    ports,
    policies.debounce ? policies : { ...policies, later: delayStage(config, ports) },
  ),
  sweeps: delaySweeps(ports),
});
