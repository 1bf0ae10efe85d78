/** Applies the rules and the warnings of the config model to a subscriber that is about to start. */
import { COMBINATION_RULES, evaluateRules, consumerWarnings } from '../config/index.ts';
import { invalidOption } from '../core/errors.ts';
import type { Log } from '../core/log.ts';
import type { Subscriber } from './settings.ts';

const settingsOf = ({ policies }: Subscriber): Readonly<{ kind: string }> => ({
  ...policies,
  kind: 'subscriber',
});

/** Throws ConfigError for options that cannot work together. Each stage checks its own options. */
export function checkCombinations(subscriber: Subscriber): void {
  const [finding] = evaluateRules(COMBINATION_RULES, settingsOf(subscriber));
  if (finding === undefined) return;
  const path = `subscribers.${subscriber.name}.${finding.key}`;
  const option = { path, value: 'set', accepted: `no value, because it ${finding.reason}` };
  throw invalidOption(`${path} ${finding.reason}.`, option);
}

export function logWarnings(subscriber: Subscriber, log: Log): void {
  const { name, warnings } = subscriber;
  const modelWarnings = consumerWarnings(name, settingsOf(subscriber)).map(({ text }) => text);
  for (const text of [...modelWarnings, ...warnings])
    log.warn(text, { event: 'config_warning', consumer: name });
}
