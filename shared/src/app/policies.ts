/** Applies the rules and the warnings of the config model to a subscriber that is about to start. */
import { COMBINATION_RULES, describeFinding, evaluateRules, LOSS_RULES } from '../config/index.ts';
import { invalidOption } from '../core/errors.ts';
import type { Log } from '../core/log.ts';
import type { Subscriber } from './settings.ts';

const settingsOf = (policies: Subscriber['policies'] = {}): Readonly<{ kind: string }> => ({
  ...policies,
  kind: 'subscriber',
});

/** Throws ConfigError for options that cannot work together. Each stage checks its own options. */
export function checkCombinations({ name, policies, deployedPolicies }: Subscriber): void {
  // A program can be released before the deployment that corrects its variable, so it must start with that variable.
  const lossRules = LOSS_RULES.filter(
    (rule) => evaluateRules([rule], settingsOf(deployedPolicies)).length === 0,
  );
  const [finding] = evaluateRules([...COMBINATION_RULES, ...lossRules], settingsOf(policies));
  if (finding === undefined) return;
  const path = `subscribers.${name}.${finding.key}`;
  const option = { path, value: 'set', accepted: `no value, because it ${finding.reason}` };
  throw invalidOption(`${path} ${finding.reason}.`, option);
}

export function logWarnings({ name, policies, warnings }: Subscriber, log: Log): void {
  const deployedLosses = evaluateRules(LOSS_RULES, settingsOf(policies)).map(
    (finding) => `${describeFinding(name, finding)}.`,
  );
  for (const text of [...deployedLosses, ...warnings])
    log.warn(text, { event: 'config_warning', consumer: name });
}
