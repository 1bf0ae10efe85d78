/** Builds the stages of the message policies. Only a function with a policy loads this module. */
import { debounce, expire, latest, select } from 'pubsub-guarantees/policies';
import type { Ports } from '../clients.ts';
import type { Config } from '../config.ts';
import type { PolicyConfig } from '../policy-config.ts';
import { checkSelectors } from '../selector-check.ts';
import type { Stages } from './forwarding.ts';
import { needed } from './needed.ts';

export function policyStages(policies: PolicyConfig, config: Config, ports: Ports): Stages {
  checkSelectors(policies);
  const { clock, payloads } = ports;
  const { onMissing = 'deadLetter', ...selectors } = policies.select ?? {};
  return {
    ...(policies.returns && { returnSubscription: policies.returns.subscription }),
    ...(policies.select && { select: select(selectors, { onMissing }) }),
    ...(policies.expire && { expire: expire(policies.expire) }),
    ...(policies.debounce && {
      debounce: debounce(needed(ports.tasks, 'task queue'), {
        ...policies.debounce,
        topic: needed(policies.returns, 'return topic').topic,
        ledger: needed(ports.ledger, 'schedule ledger'),
        clock,
        ...(payloads !== undefined && { payloads }),
      }),
    }),
    ...(policies.latest && {
      latest: latest(needed(ports.versions, 'version store'), {
        ...policies.latest,
        lease: needed(config.dedup, 'deduplication settings').lease,
        clock,
      }),
    }),
  };
}
