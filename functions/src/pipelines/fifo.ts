/** `fifo`: the messages of each stream are forwarded in order. Consecutive messages share a Publish request. */
import { batchForwarding } from 'pubsub-guarantees/internal/publish/deferred';
import type { Ports } from '../clients.ts';
import type { Config } from '../config.ts';
import type { Stages } from './forwarding.ts';
import { requireDefined } from './require-defined.ts';
import { orderedPipeline } from './ordered.ts';
import type { Pipeline } from './pipeline.ts';

export function fifoPipeline(config: Config, ports: Ports, policies: Stages): Pipeline {
  const { publisher, allow } = batchForwarding(
    ports.publisher,
    requireDefined(config.targetTopic, 'target topic'),
  );
  return orderedPipeline(config, { ...ports, publisher }, policies, allow);
}
