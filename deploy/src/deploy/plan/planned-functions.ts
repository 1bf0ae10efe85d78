/** Reads the settings of the functions before and after a Terraform plan. */
import { basename } from 'node:path';
import { settingsFromVariables } from '../../config/risky-edits.ts';
import { findEditLosses, type MessageLossRisk } from '../losses.ts';
import type { OutputPlan } from '../unread-outputs.ts';
import { flatten } from './plan-attributes.ts';
import type { Plan, ResourceChange } from './plan-json.ts';

type Side = 'before' | 'after';
type FunctionAttributes = Readonly<{
  name: string;
  build_config?: readonly Readonly<{ entry_point?: string }>[];
  service_config?: readonly Readonly<{ environment_variables?: Readonly<Record<string, string>> | null }>[];
}>;
type Settings = ReturnType<typeof settingsFromVariables>;

function functionsOf(changes: readonly ResourceChange[], side: Side): Readonly<Record<string, Settings>> {
  const entries = changes.flatMap(({ address, type, change }) => {
    if (type !== 'google_cloudfunctions2_function' || !change[side]) return [];
    const { name, build_config: build, service_config: service } = change[side] as FunctionAttributes;
    const variables = service?.[0]?.environment_variables;
    if (!variables) return [];
    const settings = settingsFromVariables(build?.[0]?.entry_point, variables);
    const steps = settings.kind === 'saga' && {
      steps: grantedTopics(changes, address, side).filter(
        (topic) => topic !== basename(variables['SAGA_TOPIC'] ?? ''),
      ),
    };
    return [[name, { ...settings, ...steps }] as const];
  });
  return Object.fromEntries(entries);
}

/** No variable lists a saga's `steps`, but the function's module grants it those topics and its own topic. */
function grantedTopics(changes: readonly ResourceChange[], functionAddress: string, side: Side): string[] {
  const prefix = functionAddress.replace(
    /google_cloudfunctions2_function\..*/,
    'google_pubsub_topic_iam_member.outbox["',
  );
  return changes.flatMap(({ address, change }) =>
    address.startsWith(prefix) && change[side] ? address.slice(prefix.length, -2) : [],
  );
}

export const findFunctionEdits = ({ resource_changes: changes = [] }: Plan): readonly MessageLossRisk[] =>
  findEditLosses(functionsOf(changes, 'before'), functionsOf(changes, 'after'));

/** By resource type, the attribute that names the topic. A Pub/Sub trigger creates a subscription of its own. */
const TOPIC_ATTRIBUTES: Readonly<Record<string, string>> = {
  google_pubsub_subscription: 'topic',
  google_eventarc_trigger: 'transport.pubsub.topic',
  google_cloudfunctions2_function: 'event_trigger.pubsub_topic',
  google_cloudfunctions_function: 'event_trigger.resource',
};

const EVENT_TYPE_ATTRIBUTES: ReadonlySet<string> = new Set([
  'matching_criteria.value',
  'event_trigger.event_type',
]);
const PUBSUB_EVENT_TYPE = /\bpubsub\b.*\btopic\b/;

/** Returns undefined if the resource reads no topic. `topic` is undefined if the plan does not know it yet. */
function readerOf(
  { type, change }: ResourceChange,
  side: Side,
): Readonly<{ topic: string | undefined }> | undefined {
  const topicAttribute = TOPIC_ATTRIBUTES[type];
  if (topicAttribute === undefined || !change[side]) return undefined;
  const attributes = flatten(change[side]);
  const isReader =
    type === 'google_pubsub_subscription' ||
    attributes.some(([path, value]) => EVENT_TYPE_ATTRIBUTES.has(path) && PUBSUB_EVENT_TYPE.test(value));
  const topic = new Map(attributes).get(topicAttribute);
  return isReader ? { topic: topic && basename(topic) } : undefined;
}

export function readOutputPlan({ resource_changes: changes = [] }: Plan): OutputPlan {
  const previous = new Map(Object.entries(functionsOf(changes, 'before')));
  // A plan does not know the `id` of a new topic, so a subscription that refers to one may read any of them.
  const newTopics = changes.flatMap(({ type, change: { actions, after } }) =>
    type === 'google_pubsub_topic' && actions.includes('create') ? String(after?.['name']) : [],
  );
  return {
    outputs: Object.entries(functionsOf(changes, 'after')).flatMap(([name, { to }]) =>
      to === undefined ? [] : { name, to, previousTo: previous.get(name)?.to },
    ),
    readTopics: changes.flatMap((each) => {
      const reader = readerOf(each, 'after');
      return reader ? (reader.topic ?? newTopics) : [];
    }),
    deletedSubscriptions: changes.flatMap((each) => {
      const topic = each.change.actions.includes('delete') ? readerOf(each, 'before')?.topic : undefined;
      return topic === undefined ? [] : { id: String(each.change.before?.['name']), topic };
    }),
  };
}
