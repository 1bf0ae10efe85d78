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
  const selected = Object.entries(policies.select?.selectors ?? {});
  return {
    ...(policies.returns && { returnSubscription: policies.returns.subscription }),
    ...(policies.select && {
      select: select(Object.fromEntries(selected.map(([field, { selector }]) => [field, selector])), {
        onMissing: policies.select.onMissing,
      }),
    }),
    ...(policies.expire && { expire: expire(policies.expire) }),
    ...(policies.debounce && {
      debounce: debounce(needed(ports.tasks, 'task queue'), {
        ...policies.debounce,
        key: policies.debounce.key.selector,
        topic: needed(policies.returns, 'return topic').topic,
        ledger: needed(ports.ledger, 'schedule ledger'),
        clock,
        ...(payloads !== undefined && { payloads }),
      }),
    }),
    ...(policies.latest && {
      latest: latest(needed(ports.versions, 'version store'), {
        key: policies.latest.key.selector,
        version: policies.latest.version.selector,
        retention: policies.latest.retention,
        lease: needed(config.dedup, 'deduplication settings').lease,
        clock,
      }),
    }),
  };
}
