/** Keeps each NAME-schedule-changes in step with its consumer's subscription, in the same order as a deployment. */
import { basename } from 'node:path/posix';
import type { ChangeSubscription } from '../../../../deploy/src/config/index.ts';
import type { GrpcClient } from '../../edge/grpc-call.ts';
import { isChangeSubscription } from '../../../../shared/src/config/index.ts';
import type { SubscriptionLook } from '../../pubsub/inspector.ts';
import { type LocalTopology, subscriptionName } from './topology.ts';

/** Call this before a consumer's subscription changes. These subscriptions hold only copies. */
export async function deleteOutdatedChangeSubscriptions(
  { project, subscriptions, changeSubscriptions }: LocalTopology,
  existing: readonly SubscriptionLook[],
  call: GrpcClient['call'],
): Promise<void> {
  for (const { config } of existing) {
    const isNamed = ({ name }: Readonly<{ name: string }>): boolean =>
      subscriptionName(project, name) === config.name;
    if (!isChangeSubscription(config) || subscriptions.some(isNamed)) continue;
    const wanted = changeSubscriptions.find(isNamed);
    if (wanted?.topic !== basename(config.topic) || wanted.filter !== config.filter)
      await call('DeleteSubscription', { subscription: config.name });
  }
}

/** Omits a consumer that still reads its former topic, because it would never get the changes that Desk records. */
export async function listReadyChangeSubscriptions(
  { project, changeSubscriptions }: LocalTopology,
  call: GrpcClient['call'],
): Promise<readonly ChangeSubscription[]> {
  const ready = changeSubscriptions.map(async (each) => {
    const source = await call('GetSubscription', { subscription: subscriptionName(project, each.source) });
    return basename((source as Readonly<{ topic: string }>).topic) === each.topic ? [each] : [];
  });
  return (await Promise.all(ready)).flat();
}
