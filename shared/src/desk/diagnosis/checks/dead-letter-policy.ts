/** Reports a dead-letter policy on the subscription of a function that publishes its own dead letters. */
import { deliveryLimitsOf } from '../../../config/delivery.ts';
import type { Resources } from '../../core/cloud.ts';
import { idOf } from '../../core/deployment.ts';
import type { DescribedFunction } from '../../core/description.ts';
import { type CheckResult, commandRemedy, projectFlag, warn } from './check.ts';

export function* reportNeedlessPolicy(
  { kind }: DescribedFunction,
  name: string,
  live: Resources['subscription'] | undefined,
): Generator<CheckResult> {
  if (live?.deadLetterPolicy === undefined || deliveryLimitsOf(kind).maxDeliveryAttempts !== undefined)
    return;
  yield warn(
    `The subscription ${idOf(name)} has a dead-letter policy, so a long outage turns its valid messages into dead letters.`,
    commandRemedy(
      `gcloud pubsub subscriptions update ${idOf(name)} --clear-dead-letter-policy ${projectFlag(name)}`,
    ),
  );
}
