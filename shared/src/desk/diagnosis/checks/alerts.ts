/** Checks that an alert watches each consumer, and that its notification channels work. */
import type { Cloud } from '../../core/cloud.ts';
import { idOf } from '../../core/deployment.ts';
import { type CheckResult, type Checks, commandRemedy, fail, ok, projectFlag, warn } from './check.ts';

const SET_RECIPIENT =
  'Set alerts.email or alerts.channels in the config file, or notification_channels in the monitoring module, and deploy again.';

export const ALERT_CHECKS: Checks = {
  async *alerts({ source, settings }, { cloud, description }) {
    if (description.alerts === false) return;
    const { alertPolicies = [] } = (await cloud.read('alerts', `projects/${description.project}`)) ?? {};
    // The name is quoted inside a filter string, so the quotes are escaped in the JSON.
    const policiesOn = (subscription: string): typeof alertPolicies =>
      alertPolicies.filter(
        ({ enabled, validity, conditions = [] }) =>
          enabled === true &&
          !validity?.code &&
          JSON.stringify(conditions).includes(`\\"${idOf(subscription)}\\"`),
      );
    const matchingPolicies = policiesOn(source);
    if (matchingPolicies.length === 0)
      return yield warn(
        `No alert watches ${idOf(source)}.`,
        'Turn on alerts in the config file, or deploy the monitoring module.',
      );
    const returnSubscription = settings.dueSubscription;
    if (returnSubscription !== undefined && policiesOn(returnSubscription).length === 0)
      yield warn(
        `No alert watches ${idOf(returnSubscription)}, in which due messages wait during an outage.`,
        'Deploy again, or add it to subscriptions of the monitoring module.',
      );
    // A team's own policy on the same subscription must neither hide a broken channel nor fail a deployment.
    const ownPolicies = matchingPolicies.filter(({ displayName }) => displayName?.includes(': backlog of '));
    const policies = ownPolicies.length > 0 ? ownPolicies : matchingPolicies;
    const channels = new Set(policies.flatMap(({ notificationChannels = [] }) => notificationChannels));
    // Deleting a channel also removes it from the policies.
    const warnOrFail = description.alerts === true ? fail : warn;
    if (channels.size === 0)
      yield warnOrFail(`The alerts on ${idOf(source)} have no notification channel.`, SET_RECIPIENT);
    for (const name of channels) yield await checkChannel(cloud, name);
  },
};

async function checkChannel(cloud: Cloud, name: string): Promise<CheckResult> {
  const channel = await cloud.read('channel', name);
  const subject = `The alerts' notification channel ${name}`;
  if (channel === undefined) return fail(`${subject} does not exist.`, SET_RECIPIENT);
  if (channel.enabled === false)
    return fail(
      `${subject} is disabled.`,
      commandRemedy(`gcloud beta monitoring channels update ${name} --enabled ${projectFlag(name)}`),
    );
  // A channel that needs no verification has no status.
  if (channel.verificationStatus === 'UNVERIFIED')
    return fail(
      `${subject} is not verified, so it delivers nothing.`,
      'Verify it in the Google Cloud console, under Monitoring > Alerting > Edit notification channels.',
    );
  return ok(`${subject} is enabled.`);
}
