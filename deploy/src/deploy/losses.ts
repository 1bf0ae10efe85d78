/** Decides whether a change to a deployment could lose messages, and explains what to do instead. */
import { type Config, type Consumers, findRiskyEdits, qualifyName } from '../config/index.ts';
import { DELAYING_KINDS, NAME_SUFFIXES, QUEUE_OPTIONS, usesQueue } from '../../../shared/src/config/index.ts';
import { ALL_REMOVAL_EFFECTS, describeRemovalEffects } from './removal-effects.ts';

type FunctionLayout = Readonly<{
  kind: string;
  from: string;
  to?: string | null;
  filter?: string | undefined;
  orderingKeys?: boolean;
  /** Whether delayed messages come back through the return topic. */
  returns?: boolean;
  debounces?: boolean;
  /** Absent for Firestore. */
  store?: string;
}>;

type SubscriberLayout = Config['subscribers'][string];

/**
 * The deployment settings that pending messages and stored records depend on. The Terraform `stack` module stores them
 * in its state.
 */
export type DeploymentLayout = Readonly<{
  project: string;
  region: string;
  deployment?: string;
  database: string;
  prefix: string;
  /** Where delayed tasks are sent, or null if the deployment has no delayed messages. */
  republisher: string | null;
  functions: Readonly<Record<string, FunctionLayout>>;
  subscribers: Config['subscribers'];
  subscriptions?: Config['subscriptions'];
  /** The declared stores. An instance that Terraform created has no `secret`. */
  stores?: Readonly<Record<string, Readonly<{ secret?: string | null }>>>;
}>;

export type MessageLossRisk = Readonly<{
  /** The name that `option` takes to permit this loss. Absent if no option permits it. */
  name?: string;
  /** `--retire`, the default, permits a deletion. `--accept` permits an edit that deletes nothing. */
  option?: 'retire' | 'accept';
  /** Completes "This change could …" in the refusal's heading. The default is "lose messages". */
  harm?: string;
  problem: string;
  remedy: string;
  /** For a removed consumer, the IDs of the topics that its delayed messages are published to. */
  delayTopics?: readonly string[];
}>;

export const DRAIN_ADVICE =
  'Restore it, and drain it first: see docs/deploy/changes.md#rename-or-remove-a-subscriber.';

/** `newLayout` is undefined if the whole deployment is removed. */
export function compareLayouts(
  oldLayout: DeploymentLayout,
  newLayout: DeploymentLayout | undefined,
): readonly MessageLossRisk[] {
  return [
    ...(newLayout === undefined ? [] : compareSettings(oldLayout, newLayout)),
    ...(newLayout === undefined ? [] : compareInstances(oldLayout, newLayout)),
    ...compareSubscriptions(oldLayout, newLayout),
    ...Object.entries(oldLayout.functions).flatMap(([name, previousLayout]) =>
      lossesOf(
        'Function',
        name,
        functionChanges(name, previousLayout, getOwnEntry(newLayout?.functions, name)),
      ),
    ),
    ...Object.entries(oldLayout.subscribers).flatMap(([name, previousLayout]) =>
      lossesOf(
        'Subscriber',
        name,
        subscriberChanges(name, previousLayout, getOwnEntry(newLayout?.subscribers, name)),
      ),
    ),
    ...findEditLosses(oldLayout.subscribers, newLayout?.subscribers ?? {}),
  ];
}

/** Finds the edits that docs/reference/config-changes.md lists. A layout has these settings only for subscribers. */
export const findEditLosses = (before: Consumers, after: Consumers): readonly MessageLossRisk[] =>
  findRiskyEdits(before, after).map((edit) => ({ ...edit, option: 'accept' }));

const compareSubscriptions = (
  { subscriptions = {} }: DeploymentLayout,
  newLayout: DeploymentLayout | undefined,
): readonly MessageLossRisk[] =>
  Object.entries(subscriptions).flatMap(([name, { topic }]) => {
    const newTopic = getOwnEntry(newLayout?.subscriptions, name)?.topic;
    if (newTopic === topic) return [];
    const change = newTopic ? `changes its topic from "${topic}" to "${newTopic}"` : 'is removed or renamed';
    return {
      name: `subscriptions/${name}`,
      problem: `Subscription "${name}" ${change}. Its backlog would be lost, and so would the messages that still reach "${topic}" during the release.`,
      remedy: 'Restore it until it is drained. You can add a subscription with another name beside it.',
    };
  });

const getOwnEntry = <T>(record: Readonly<Record<string, T>> | undefined, name: string): T | undefined =>
  record !== undefined && Object.hasOwn(record, name) ? record[name] : undefined;

/** A string describes a deletion, `removal` the deletion of the consumer, and `edit` a change that deletes nothing. */
type Change =
  | string
  | Readonly<{ edit: string }>
  | Readonly<{ removal: string; delayTopics: readonly string[] }>;

const lossesOf = (
  consumerType: string,
  name: string,
  changes: readonly Change[],
): readonly MessageLossRisk[] =>
  changes.map((change) => {
    const lossOf = (text: string): MessageLossRisk => ({
      name,
      problem: `${consumerType} "${name}" ${text}`,
      remedy: DRAIN_ADVICE,
    });
    if (typeof change === 'string') return lossOf(change);
    if ('edit' in change) return { ...lossOf(change.edit), option: 'accept' };
    return { ...lossOf(change.removal), delayTopics: change.delayTopics };
  });

/** The function's share of the republisher's `allowedTopics`. */
function delayTopicsOf(name: string, { kind, from, to, returns }: FunctionLayout): readonly string[] {
  const dueTopic = kind === 'delay' ? to : from;
  return [
    ...(dueTopic && DELAYING_KINDS.some((each) => each === kind) ? [dueTopic] : []),
    ...(returns ? [name + NAME_SUFFIXES.returnTopic] : []),
  ];
}

const REMOVED_MESSAGE = 'is removed or renamed. Its backlog would never be processed.';

const LOSES_DEBOUNCE_MESSAGE =
  'loses `debounce`. The last message of each open burst is already acknowledged, and might never be delivered.';

const LOSES_RECORDS_MESSAGE =
  'Its deduplication records would stay behind, so a message that it has processed could run again';

const storeOf = ({ store = 'firestore' }: Readonly<{ store?: string }>): string => store;

type SubscriptionLayout = Readonly<{ topic: string; filter?: string | undefined; orderingKeys?: boolean }>;

/** Finds changes to the settings that Pub/Sub fixes when it creates a subscription. */
function subscriptionChanges(oldLayout: SubscriptionLayout, newLayout: SubscriptionLayout): Change[] {
  const [oldFilter, newFilter] = [oldLayout, newLayout].map(({ filter }) =>
    filter ? `\`${filter}\`` : 'none',
  );
  const cause =
    'Pub/Sub cannot change this setting. Its subscription would be replaced, and the backlog lost unless a snapshot can move it.';
  return [
    oldLayout.topic !== newLayout.topic &&
      `changes its source from "${oldLayout.topic}" to "${newLayout.topic}". Its subscription would be replaced, and the backlog lost. Keep the name, which holds its records: see docs/deploy/changes.md#change-a-subscribers-topic.`,
    oldFilter !== newFilter && `changes its filter from ${oldFilter} to ${newFilter}. ${cause}`,
    !oldLayout.orderingKeys !== !newLayout.orderingKeys &&
      `${newLayout.orderingKeys ? 'gains' : 'loses'} \`orderingKeys\`. ${cause}`,
  ].filter((change) => change !== false);
}

function functionChanges(
  name: string,
  oldLayout: FunctionLayout,
  newLayout: FunctionLayout | undefined,
): readonly Change[] {
  if (newLayout === undefined) {
    const removal = `${REMOVED_MESSAGE} ${describeRemovalEffects(oldLayout)}`;
    return [{ removal, delayTopics: delayTopicsOf(name, oldLayout) }];
  }
  const changes = subscriptionChanges(
    { ...oldLayout, topic: oldLayout.from },
    { ...newLayout, topic: newLayout.from },
  );
  if (oldLayout.kind !== newLayout.kind) {
    changes.push({
      edit: `changes its kind from ${oldLayout.kind} to ${newLayout.kind}. The new kind would not finish the messages that the old kind has stored.`,
    });
  } else if (
    oldLayout.kind === 'delay' &&
    typeof oldLayout.to === 'string' &&
    oldLayout.to !== newLayout.to
  ) {
    changes.push({
      edit: `changes its target from "${oldLayout.to}" to "${newLayout.to}". Waiting messages keep the old target, so they would not arrive unless another function delays to it. To move them, see docs/deploy/changes.md#change-the-target-of-a-delay-function.`,
    });
  }
  if (storeOf(oldLayout) !== storeOf(newLayout)) {
    changes.push({
      edit: `changes its store from ${storeOf(oldLayout)} to ${storeOf(newLayout)}. ${LOSES_RECORDS_MESSAGE}.`,
    });
  }
  if (oldLayout.debounces === true && newLayout.debounces !== true)
    changes.push({ edit: LOSES_DEBOUNCE_MESSAGE });
  if (oldLayout.returns === true && newLayout.returns !== true) {
    changes.push(
      'loses its last policy, and with it the return topic. The messages that it has delayed could not return to it.',
    );
  }
  return changes;
}

function subscriberChanges(
  name: string,
  oldLayout: SubscriberLayout,
  newLayout: SubscriberLayout | undefined,
): readonly Change[] {
  if (newLayout === undefined) {
    const problem = oldLayout.existing
      ? `is removed or renamed. Your subscription stays with its backlog, but the topic ${name}-dead-letters is deleted.`
      : REMOVED_MESSAGE;
    const delayTopics = usesQueue(oldLayout) ? [name + NAME_SUFFIXES.returnTopic] : [];
    return [{ removal: `${problem} ${ALL_REMOVAL_EFFECTS}`, delayTopics }];
  }
  // Only its owner can replace an existing subscription.
  const changes = oldLayout.existing ? [] : subscriptionChanges(oldLayout, newLayout);
  const [oldSubscription, newSubscription] = [oldLayout, newLayout].map(
    ({ subscription = name }) => subscription,
  );
  if (oldSubscription !== newSubscription) {
    const edit = `changes its subscription from "${oldSubscription}" to "${newSubscription}". ${oldLayout.existing ? LOSES_RECORDS_MESSAGE : 'The old one would be deleted, with its backlog unless a snapshot can move that'}, and its streams would lose their position.`;
    changes.push(oldLayout.existing ? { edit } : edit);
  }
  if (oldLayout.debounce !== undefined && newLayout.debounce === undefined)
    changes.push({ edit: LOSES_DEBOUNCE_MESSAGE });
  if (usesQueue(oldLayout) && !usesQueue(newLayout)) {
    const key = QUEUE_OPTIONS.find((each) => oldLayout[each]);
    changes.push(`loses \`${key}\`. The messages that it has delayed could not return to it.`);
  }
  if (oldLayout.inOrder && !newLayout.inOrder) {
    changes.push({
      edit: 'loses `inOrder`. Messages that wait for an earlier one are already acknowledged, so they would never be processed.',
    });
  }
  return [...changes, ...recordChanges(oldLayout, newLayout)];
}

function recordChanges(oldLayout: SubscriberLayout, newLayout: SubscriberLayout): readonly Change[] {
  // The file does not show whether a subscriber runs saga steps, so a change of the store counts even without `once`.
  if (storeOf(oldLayout) !== storeOf(newLayout)) {
    return [
      {
        edit: `changes its store from ${storeOf(oldLayout)} to ${storeOf(newLayout)}. ${LOSES_RECORDS_MESSAGE}, and a running saga could not undo its steps.`,
      },
    ];
  }
  const [oldKey, newKey] = [oldLayout, newLayout].map((each) =>
    (['once', 'inbox'] as const).find((key) => each[key]),
  );
  if (storeOf(oldLayout) !== 'postgres' || !oldKey || !newKey || oldKey === newKey) return [];
  return [
    {
      edit: `changes from \`${oldKey}\` to \`${newKey}\`, which uses another table in Postgres. ${LOSES_RECORDS_MESSAGE}.`,
    },
  ];
}

/** Finds the stores that leave an existing instance. The Terraform plan shows the deletion of a created instance. */
function compareInstances(
  oldLayout: DeploymentLayout,
  newLayout: DeploymentLayout,
): readonly MessageLossRisk[] {
  return Object.entries(oldLayout.stores ?? {}).flatMap(([store, { secret }]) => {
    const newInstance = newLayout.stores?.[store];
    if (typeof secret !== 'string' || newInstance === undefined || newInstance.secret === secret) return [];
    const target =
      typeof newInstance.secret === 'string' ? `the secret "${newInstance.secret}"` : 'a new, empty instance';
    return {
      name: `stores/${store}`,
      option: 'accept',
      problem: `The store ${store} changes from the secret "${secret}" to ${target}. Its records would stay in the old instance.`,
      remedy: 'Restore the secret, unless the new URL leads to the same data.',
    };
  });
}

function compareSettings(
  oldLayout: DeploymentLayout,
  newLayout: DeploymentLayout,
): readonly MessageLossRisk[] {
  const [oldName, newName] = [oldLayout, newLayout].map(({ deployment }) =>
    deployment ? `"${deployment}"` : 'none',
  );
  if (oldName !== newName) {
    return [
      {
        problem: `The deployment name changes from ${oldName} to ${newName}. Its queues and accounts would be replaced.`,
        remedy:
          'Restore `deployment`. A second deployment needs its own config file and its own Terraform state.',
      },
    ];
  }
  const losses: MessageLossRisk[] = (['project', 'region', 'database', 'prefix'] as const)
    .filter((key) => oldLayout[key] !== newLayout[key])
    .map((key) => ({
      problem: `The ${key} changes from "${oldLayout[key]}" to "${newLayout[key]}". Waiting messages and deduplication records would stay behind.`,
      remedy: `Restore "${oldLayout[key]}". To move, deploy a second config file to another project and let this deployment drain. To start again and lose its data, run \`deploy --destroy\` with the restored file.`,
    }));
  // A file without `service` looks like this move, so no option permits it.
  if (
    oldLayout.republisher === 'App Engine service default' &&
    newLayout.republisher === 'App Engine service republisher'
  ) {
    losses.push({
      problem:
        'The republisher would move from the App Engine service "default" to "republisher". Waiting tasks name the service "default".',
      remedy:
        'Add `service: default` under `republisher`. To move it on purpose, name a service other than "republisher".',
    });
  } else if (oldLayout.republisher !== null && oldLayout.republisher !== newLayout.republisher) {
    losses.push({
      name: 'republisher',
      problem: `The republisher (${oldLayout.republisher}) ${newLayout.republisher === null ? 'is removed, because nothing delays any more' : `moves to ${newLayout.republisher}`}. Delayed messages that are waiting would not be delivered.`,
      remedy: `Keep it until the queue "${qualifyName('delay', oldLayout)}" is empty. If you added queues, they must be empty too.`,
    });
  }
  return losses;
}
