/** Converts a Terraform plan's topics, subscriptions and queues to a seed for the local stack. */
import { type Seed, seedFrom } from 'pubsub-guarantees-emulator';
import { at, last, text } from '../../../deploy/checks/src/facts/values.ts';
import type { JsonObject } from '../../../deploy/checks/src/module.ts';
import type { Planned } from '../../../deploy/checks/src/plans.ts';

export function readSeed(plan: readonly Planned[], toLocalUrl: (url: string) => string): Seed {
  const list = (wanted: string): JsonObject[] =>
    plan.filter(({ type }) => type === wanted).map(({ values }) => values);
  const toSubscription = (values: JsonObject) => ({
    name: text(values['name']),
    topic: last(values['topic']),
    filter: values['filter'] ?? '',
    ackDeadlineSeconds: values['ack_deadline_seconds'],
    enableMessageOrdering: values['enable_message_ordering'] ?? false,
    enableExactlyOnceDelivery: values['enable_exactly_once_delivery'] ?? false,
    retryPolicy: at(values, 'retry_policy') ?? null,
    deadLetterPolicy: at(values, 'dead_letter_policy') ?? null,
    ...('push_config' in values && {
      pushConfig: {
        pushEndpoint: toLocalUrl(text(at(values, 'push_config', 'push_endpoint'))),
        oidcToken: at(values, 'push_config', 'oidc_token'),
      },
    }),
  });
  return seedFrom({
    topics: list('google_pubsub_topic').map(({ name }) => text(name)),
    subscriptions: list('google_pubsub_subscription').map(toSubscription),
    queues: list('google_cloud_tasks_queue').map((values) => ({
      name: `projects/${text(values['project'])}/locations/${text(values['location'])}/queues/${text(values['name'])}`,
      retryConfig: at(values, 'retry_config'),
    })),
  });
}
