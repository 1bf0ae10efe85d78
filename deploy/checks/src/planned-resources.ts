/**
 * Reads the resources of a Terraform plan. Values that are unknown until the apply are filled in from the Terraform
 * state.
 */
import type { Json, JsonObject } from './module.ts';

export type Planned = Readonly<{ address: string; type: string; values: JsonObject }>;

type Change = Readonly<{
  address: string;
  type: string;
  mode: string;
  change: Readonly<{ after: JsonObject | null; after_unknown: JsonObject }>;
}>;

type StateResource = Readonly<{
  module?: string;
  type: string;
  name: string;
  instances: readonly Readonly<{ index_key?: string | number; attributes: JsonObject }>[];
}>;

/** These attributes are omitted because they change with every apply or duplicate another value. */
const OMITTED = /^(id|etag|self_link|unique_id|triggers_replace|output|effective_labels|terraform_labels)$/;
const GENERATED_NAME = /^projects\/[^/]+\/alertPolicies\//;

/**
 * Returns the resources in `shown`, which is the output of `terraform show -json PLAN`. A value that is unknown in the
 * plan is taken from `applied`, or omitted if it is not there.
 */
export function plannedResources(shown: string, applied: readonly Planned[] = []): readonly Planned[] {
  return (JSON.parse(shown) as { resource_changes: readonly Change[] }).resource_changes
    .filter(({ mode }) => mode === 'managed')
    .map(({ address, type, change: { after, after_unknown: unknown } }) => {
      const known = applied.find((resource) => resource.address === address)?.values;
      // The provider omits a scheduler job's `attempt_deadline` from the plan if it equals Google's default, so it is
      // treated as unknown.
      const hidden = after?.['attempt_deadline'] === null && { attempt_deadline: true };
      const values = { ...(pruned(resolved(after, { ...unknown, ...hidden }, known)) as JsonObject) };
      // Drops `deletion_policy = "DELETE"`, which newer providers add to most resource types by default. A Firestore
      // database keeps it, because its default is different.
      if (values['deletion_policy'] === 'DELETE' && type !== 'google_firestore_database') {
        delete values['deletion_policy'];
      }
      // Keeps an unset labels argument, so that tests can tell that the resource type supports labels.
      const labels = Object.entries(after ?? {}).filter(([name]) => /^(user_)?labels$/.test(name));
      return { address, type, values: { ...Object.fromEntries(labels), ...values } };
    })
    .toSorted((a, b) => (a.address < b.address ? -1 : 1));
}

/** Returns the resources in `state`, which is the output of `terraform state pull`. */
export const appliedResources = (state: string): readonly Planned[] =>
  (JSON.parse(state) as { resources: readonly StateResource[] }).resources.flatMap(
    ({ module, type, name, instances }) =>
      instances.map(({ index_key: key, attributes }) => ({
        address: `${module ? `${module}.` : ''}${type}.${name}${key === undefined ? '' : `[${JSON.stringify(key)}]`}`,
        type,
        values: attributes,
      })),
  );

const hasUnknown = (unknown: Json | undefined): boolean =>
  typeof unknown === 'object' && unknown !== null
    ? Object.values(unknown).some(hasUnknown)
    : unknown === true;

const part = (value: Json | undefined, key: string | number): Json | undefined =>
  (value as JsonObject | null | undefined)?.[key];

/**
 * Replaces the unknown values in `planned` with their values in `applied`. `unknown` has the shape of `planned`, with
 * `true` for each unknown value.
 */
function resolved(planned: Json | undefined, unknown: Json | undefined, applied: Json | undefined): Json {
  if (!hasUnknown(unknown)) return planned ?? null;
  if (unknown === true) return applied ?? null;
  const resolve = (key: string | number) =>
    resolved(part(planned, key), part(unknown, key), part(applied, key));
  if (Array.isArray(planned)) {
    // Takes a list of several items from the state as a whole, because Terraform reorders a set when its values become
    // known.
    return planned.length > 1 && applied !== undefined ? applied : planned.map((_, index) => resolve(index));
  }
  const names = Object.keys({ ...(planned as JsonObject), ...(unknown as JsonObject) }).toSorted();
  return Object.fromEntries(names.map((name) => [name, resolve(name)]));
}

function pruned(value: Json): Json {
  if (Array.isArray(value)) return value.map((item: Json) => pruned(item));
  if (typeof value !== 'object' || value === null) return value;
  const isOmitted = (name: string, inner: Json): boolean =>
    OMITTED.test(name) ||
    inner === null ||
    (Array.isArray(inner) && inner.length === 0) ||
    // Omits empty strings, which the state uses for unset values. Keeps an empty environment variable and an empty
    // `ttl` (never expire), because both are deliberate.
    (inner === '' && name !== name.toUpperCase() && name !== 'ttl') ||
    (typeof inner === 'string' && GENERATED_NAME.test(inner));
  return Object.fromEntries(
    Object.entries(value).flatMap(([name, inner]) => (isOmitted(name, inner) ? [] : [[name, pruned(inner)]])),
  );
}
