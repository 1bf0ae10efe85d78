/** `dedup`: each message is forwarded once. */
import type { Ports } from '../clients.ts';
import type { Config } from '../config.ts';
import { forwarding, type Stages } from './forwarding.ts';
import { once } from './once.ts';
import type { Pipeline } from './pipeline.ts';

export const dedupPipeline = (config: Config, ports: Ports, policies: Stages): Pipeline => ({
  handler: forwarding(config, ports, { ...policies, once: once(config, ports) }),
  sweeps: {},
});
