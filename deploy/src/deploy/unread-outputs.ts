/** Finds the functions that a plan would leave forwarding into a topic without a subscription. */
import { hasStatus } from './google/google-errors.ts';
import type { GoogleProject } from './google/google-project.ts';
import type { MessageLossRisk } from './losses.ts';

/** All topics are IDs in the deployment's project. */
export type OutputPlan = Readonly<{
  /** The functions that exist after the plan. `previousTo` is undefined for a new function. */
  outputs: readonly Readonly<{ name: string; to: string; previousTo: string | undefined }>[];
  /** The topics of the subscriptions that the plan creates or keeps. */
  readTopics: readonly string[];
  /** The subscriptions that the plan deletes or replaces, each with its topic until then. */
  deletedSubscriptions: readonly Readonly<{ id: string; topic: string }>[];
}>;

/**
 * `listReaders` returns a topic's current subscriptions. A function that has already lost its reader is left to the
 * doctor, so that it does not block a hotfix.
 */
export async function findUnreadOutputs(
  { outputs, readTopics, deletedSubscriptions }: OutputPlan,
  listReaders: (topic: string) => Promise<readonly string[]>,
): Promise<readonly MessageLossRisk[]> {
  const losses = outputs.map(async ({ name, to, previousTo }): Promise<readonly MessageLossRisk[]> => {
    const deletedIds = deletedSubscriptions.flatMap(({ id, topic }) => (topic === to ? id : []));
    if (readTopics.includes(to) || (previousTo === to && deletedIds.length === 0)) return [];
    if ((await listReaders(to)).some((id) => !deletedIds.includes(id))) return [];
    const cause =
      deletedIds.length === 0
        ? 'has no subscription'
        : `loses its last subscription (${deletedIds.join(', ')})`;
    return [
      {
        name: `topics/${to}`,
        option: 'accept',
        problem: `Function "${name}" forwards to the topic "${to}", which ${cause}. Pub/Sub would discard every forwarded message.`,
        remedy: `Check the topic's name, and add an entry such as \`${to}-reader: { topic: ${to} }\` under \`subscriptions:\` in the config file. If you create the subscription yourself, publish nothing until it exists.`,
      },
    ];
  });
  return (await Promise.all(losses)).flat();
}

/** For `findUnreadOutputs`. A disabled API or a missing permission shows no reader, which `--accept` can overrule. */
export async function listVisibleReaders(google: GoogleProject, topic: string): Promise<readonly string[]> {
  const prefix = `projects/${google.id}/`;
  const names = await google
    .forOptionalCalls()
    .list<string>('pubsub', `${prefix}topics/${encodeURIComponent(topic)}/subscriptions`, 'subscriptions')
    .catch((error: unknown) => {
      if (!hasStatus(error, 403)) throw error;
      return [];
    });
  // A subscription of another project keeps its full name.
  return (names ?? []).map((name) => name.replace(`${prefix}subscriptions/`, ''));
}
