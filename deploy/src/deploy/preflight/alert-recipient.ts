/** Requires the config file to say whom the alerts notify, because no default can reach a person. */
import type { Config } from '../../config/index.ts';
import { shortPath } from '../run-tool.ts';

/** Returns the advice for a file that would deploy alerts and does not say whom they notify. */
export function findMissingAlertRecipient(config: Config): readonly string[] {
  const { alerts } = config.declared;
  const { functions, subscribers, services, subscriptions } = config;
  const isMonitored = Object.keys({ ...functions, ...subscribers, ...services, ...subscriptions }).length > 0;
  if (!isMonitored || alerts === false || (alerts?.email ?? alerts?.channels) !== undefined) return [];
  const edit =
    alerts === undefined
      ? 'Add a line such as "alerts: { email: you@example.com }".'
      : 'Add a key such as "email: you@example.com" to `alerts`.';
  return [
    `${shortPath(config.path)} does not say whom the alerts notify, so failed messages could expire unnoticed. ${edit} Alternatively, list your own notification channels in \`alerts.channels\`. To notify nobody, set "alerts: { channels: [] }", or "alerts: false" for no alerts at all.`,
  ];
}
