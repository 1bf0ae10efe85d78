/** `dedup`: each message is forwarded once. */
import type { Ports } from '../clients.ts';
import type { Config } from '../config.ts';
import { forwardingHandler, type Stages } from './forwarding.ts';
import { dedupStage } from './dedup-stage.ts';
import type { Pipeline } from './pipeline.ts';

export const dedupPipeline = (config: Config, ports: Ports, policies: Stages): Pipeline => ({
  handler: forwardingHandler(config, ports, { ...policies, once: dedupStage(config, ports) }),
  sweeps: {},
});
