/** Checks the syntax of a function's selectors, at startup and for a config file. */
import { FORMATS, POLICY_NAMES, policyKeys } from 'pubsub-guarantees/internal/config';
import { parseSelector } from 'pubsub-guarantees/internal/selector';
import type { PolicyConfig } from './policy.ts';

/** Throws ConfigError that names the variable of a malformed selector. */
export function checkSelectors(policies: PolicyConfig): void {
  for (const policy of POLICY_NAMES) {
    for (const [name, { format, variable }] of policyKeys(policy)) {
      const value: unknown = Reflect.get(policies[policy] ?? {}, name);
      if (value !== undefined && (format === FORMATS.key || format === FORMATS.selector))
        parseSelector(variable, value);
    }
  }
}
