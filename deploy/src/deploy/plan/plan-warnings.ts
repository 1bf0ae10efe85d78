/** Lists the warnings that follow from a Terraform plan, without a call to Google. */
import { warnAboutReplacements } from './early-subscriptions.ts';
import { describeRevertedSettings } from './manual-settings.ts';
import { warnAboutOldRevisions } from './old-revisions.ts';
import { warnAboutClosedServices } from './organization-policies.ts';
import { warnAboutPausedQueues } from './paused-queues.ts';
import { describeDeliveryChanges, type Plan } from './plan.ts';
import { describeRevokedRoles } from './shared-grants.ts';

/** Both `deploy` and `--check-plan` print these. */
export const listPlanWarnings = (plan: Plan): readonly string[] => [
  ...describeRevertedSettings(plan),
  ...warnAboutClosedServices(plan.resource_changes ?? []),
  ...describeRevokedRoles(plan),
  ...describeDeliveryChanges(plan),
  ...warnAboutOldRevisions(plan),
  ...warnAboutReplacements(plan),
];

/** Adds the warnings that `deploy` takes from the config file and from Google, which `--check-plan` does not read. */
export const listCheckWarnings = (plan: Plan): ReadonlySet<string> =>
  new Set([
    ...listPlanWarnings(plan),
    ...(warnAboutReplacements(plan).length > 0
      ? [
          'Without `deploy`, no snapshot moves the backlog. A replacement can also take minutes, because Terraform may deploy the code in between.',
        ]
      : []),
    ...warnAboutPausedQueues(plan),
    ...(plan.checks ?? [])
      .filter(({ address }) => address.name === 'pubsub_guarantees')
      .flatMap(({ instances = [] }) => instances.flatMap(({ problems = [] }) => problems))
      .flatMap(({ message }) => message.split('\n').map((line) => `Warning: ${line}`)),
  ]);
