/** `delay`: each message is forwarded when it is due. */
import type { Ports } from '../clients.ts';
import type { Config } from '../config.ts';
import { forwarding, type Stages } from './forwarding.ts';
import { later, laterSweeps } from './later.ts';
import type { Pipeline } from './pipeline.ts';

export const delayPipeline = (config: Config, ports: Ports, policies: Stages): Pipeline => ({
  handler: forwarding(
    config,
    ports,
    policies.debounce ? policies : { ...policies, later: later(config, ports) },
  ),
  sweeps: laterSweeps(ports),
});
