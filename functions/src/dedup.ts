/** `dedup`: each message is forwarded once. */
import type { Ports } from './clients/index.ts';
import type { Config } from './config/index.ts';
import { forwardingHandler, type Stages } from './pipelines/forwarding.ts';
import { dedupStage } from './pipelines/dedup-stage.ts';
import type { Pipeline } from './pipelines/pipeline.ts';

export const dedupPipeline = (config: Config, ports: Ports, policies: Stages): Pipeline => ({
  handler: forwardingHandler(config, ports, { ...policies, once: dedupStage(config, ports) }),
  sweeps: {},
});
