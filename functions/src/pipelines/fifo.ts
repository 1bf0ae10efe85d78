/** `fifo`: the messages of each stream are forwarded in order. */
import type { Ports } from '../clients.ts';
import type { Config } from '../config.ts';
import type { Stages } from './forwarding.ts';
import { ordered } from './ordered.ts';
import type { Pipeline } from './pipeline.ts';

export const fifoPipeline = (config: Config, ports: Ports, policies: Stages): Pipeline =>
  ordered(config, ports, policies);
