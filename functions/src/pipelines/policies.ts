/** Builds the stages of the message policies. Only a function with a policy loads this module. */
import { policyStages } from 'pubsub-guarantees/internal/policy-stages';
import type { Ports } from '../clients.ts';
import type { Config } from '../config.ts';
import type { PolicyConfig } from '../policy-config.ts';
import { checkSelectors } from '../selector-check.ts';
import type { Stages } from './forwarding.ts';
import { needed } from './needed.ts';

export function functionPolicies(policies: PolicyConfig, config: Config, ports: Ports): Stages {
  checkSelectors(policies);
  const { clock, payloads } = ports;
  const stages = policyStages(policies, {
    clock,
    delaying: () => ({
      queue: needed(ports.tasks, 'task queue'),
      topic: needed(policies.returns, 'return topic').topic,
      ledger: needed(ports.ledger, 'schedule ledger'),
      ...(payloads !== undefined && { payloads }),
    }),
    versions: () => ({
      store: needed(ports.versions, 'version store'),
      lease: needed(config.dedup, 'deduplication settings').lease,
    }),
  });
  return { ...stages, ...(policies.returns && { returnSubscription: policies.returns.subscription }) };
}
