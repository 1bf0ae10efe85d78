/** `fifo`: the messages of each stream are forwarded in order. Consecutive messages share a Publish request. */
import { batchForwarding } from 'pubsub-guarantees/internal/publish/deferred';
import type { Ports } from '../clients.ts';
import type { Config } from '../config.ts';
import type { Stages } from './forwarding.ts';
import { needed } from './needed.ts';
import { ordered } from './ordered.ts';
import type { Pipeline } from './pipeline.ts';

export function fifoPipeline(config: Config, ports: Ports, policies: Stages): Pipeline {
  const { publisher, allow } = batchForwarding(ports.publisher, needed(config.targetTopic, 'target topic'));
  return ordered(config, { ...ports, publisher }, policies, allow);
}
