/** Implements `--adopt` for the file's `subscriptions`. Unlike a subscriber's adoption, it changes only labels. */
import { basename } from 'node:path';
import type { Config } from '../../config/index.ts';
import type { GoogleProject } from '../google/google-project.ts';
import {
  DEFAULT_RETENTION_SECONDS,
  EXPORT_FIELDS,
  findOwner,
  readSubscription,
  STATE_RM_ADVICE,
  type Subscription,
} from './adoption.ts';
import type { TerraformImport } from './existing-resources.ts';
import type { StateResource } from './terraform-state.ts';

const DECLARED_BLOCK = 'module.guarantees.google_pubsub_subscription.declared';

export const subscriptionError = (config: Config, id: string, problem: string): Error =>
  new Error(
    `${config.locate(['subscriptions', id])}: the subscription "${id}" ${problem}\nNothing was deployed.`,
  );

/** Returns the live subscription. Throws unless the file's entry can take it over without changing it. */
export async function requireAdoptable(
  config: Config,
  id: string,
  read: (id: string) => Promise<Subscription | undefined>,
): Promise<Subscription> {
  const live = await read(id);
  if (live === undefined)
    throw subscriptionError(
      config,
      id,
      `does not exist in ${config.project}. Check its name, or remove --adopt.`,
    );
  const owner = await findOwner(live, read);
  const obstacle =
    owner === undefined ? findMismatch(config, id, live) : `belongs to ${owner}. Choose another name.`;
  if (obstacle !== undefined) throw subscriptionError(config, id, obstacle);
  return live;
}

function findMismatch(config: Config, id: string, live: Subscription): string | undefined {
  const { topic = '', exactlyOnce = false } = config.subscriptions[id] ?? {};
  if (live.detached || live.topic === '_deleted-topic_') return 'has no topic any more. Choose another name.';
  if (live.topic !== `projects/${config.topics[topic]?.project ?? config.project}/topics/${topic}`)
    return `reads ${live.topic}, which Pub/Sub cannot change. Declare that topic, or choose another name.`;
  if ((live.enableExactlyOnceDelivery ?? false) !== exactlyOnce)
    return `has exactly-once delivery ${exactlyOnce ? 'off' : 'on'}. Set \`exactlyOnce: ${!exactlyOnce}\` and add --adopt ${id}.`;
  return undefined;
}

/** Returns the plan's note, which names each kept setting that can lose messages or their order. */
export function describeDeclaredAdoption(live: Subscription): string {
  const ttl = live.expirationPolicy?.ttl;
  const retention = live.messageRetentionDuration ?? '';
  return [
    `The subscription ${basename(live.name)} keeps its backlog and settings. From now on, \`deploy --destroy\` deletes it.`,
    !live.enableMessageOrdering && 'It has no message ordering, and Pub/Sub cannot add that.',
    live.enableMessageOrdering &&
      live.deadLetterPolicy &&
      'Its dead-letter policy skips ordered messages in a long outage.',
    Boolean(live.filter) && `It drops the messages that do not match its filter: ${live.filter}`,
    Number.parseFloat(retention) < DEFAULT_RETENTION_SECONDS && `It deletes a message after ${retention}.`,
    (Boolean(live.pushConfig?.pushEndpoint) ||
      EXPORT_FIELDS.some((field) => Object.keys(live[field] ?? {}).length > 0)) &&
      'It pushes or exports its messages, so no reader can pull them.',
    ttl && `It expires after ${ttl} without a subscriber.`,
    live.labels?.['goog-terraform-provisioned'] && STATE_RM_ADVICE,
  ]
    .filter((line) => typeof line === 'string')
    .join('\n');
}

/** Returns Terraform's imports for `adoptedIds`. Throws if any entry names a subscription of another entry in the state. */
export async function prepareDeclaredAdoption(
  google: GoogleProject,
  config: Config,
  adoptedIds: readonly string[],
  state: readonly StateResource[],
): Promise<Readonly<{ imports: readonly TerraformImport[]; notes: readonly string[] }>> {
  const imports: TerraformImport[] = [];
  const notes: string[] = [];
  for (const id of Object.keys(config.subscriptions)) {
    const stored = state.find(
      ({ type, attributes }) => type === 'google_pubsub_subscription' && attributes['name'] === id,
    );
    // Terraform would import the subscription, and then delete it with its earlier owner.
    if (stored && stored.block !== DECLARED_BLOCK)
      throw subscriptionError(
        config,
        id,
        'belongs to a deployed subscriber or function. Keep that entry, or add a subscription with another name beside it.',
      );
    if (stored || !adoptedIds.includes(id)) continue;
    const live = await requireAdoptable(config, id, async (each) => readSubscription(google, each));
    imports.push({ address: `${DECLARED_BLOCK}["${id}"]`, id: live.name });
    notes.push(describeDeclaredAdoption(live));
  }
  return { imports, notes };
}
