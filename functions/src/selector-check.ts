/** Checks the syntax of a function's selectors, at startup and for a config file. */
import { parseSelector } from 'pubsub-guarantees/internal/selector';
import type { PolicyConfig } from './policy-config.ts';

/** Throws ConfigError that names the variable of a malformed selector. */
export function checkSelectors(policies: PolicyConfig): void {
  const selected = Object.values(policies.select?.selectors ?? {});
  const keys = [policies.debounce?.key, policies.latest?.key, policies.latest?.version];
  for (const setting of [...selected, ...keys]) {
    if (setting !== undefined) parseSelector(setting.variable, setting.selector);
  }
}
