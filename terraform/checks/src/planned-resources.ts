/** Reads the resources of a plan, and takes the values that are known only after the apply from the state. */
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

/** `shown` is the output of `terraform show -json PLAN`. Unknown values that `applied` lacks are left out. */
export function plannedResources(shown: string, applied: readonly Planned[] = []): readonly Planned[] {
  return (JSON.parse(shown) as { resource_changes: readonly Change[] }).resource_changes
    .filter(({ mode }) => mode === 'managed')
    .map(({ address, type, change: { after, after_unknown: unknown } }) => {
      const known = applied.find((resource) => resource.address === address)?.values;
      // The provider leaves a job's deadline out of the plan if it equals Google's default.
      const hidden = after?.['attempt_deadline'] === null && { attempt_deadline: true };
      const values = { ...(pruned(resolved(after, { ...unknown, ...hidden }, known)) as JsonObject) };
      // Newer providers add this default to most types. A database has another default.
      if (values['deletion_policy'] === 'DELETE' && type !== 'google_firestore_database') {
        delete values['deletion_policy'];
      }
      // Keeps an unset labels argument, so that tests can tell that the resource type supports labels.
      const labels = Object.entries(after ?? {}).filter(([name]) => /^(user_)?labels$/.test(name));
      return { address, type, values: { ...Object.fromEntries(labels), ...values } };
    })
    .toSorted((a, b) => (a.address < b.address ? -1 : 1));
}

/** `state` is the output of `terraform state pull`. */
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

/** `unknown` has the shape of `planned`, with `true` for each unknown value. */
function resolved(planned: Json | undefined, unknown: Json | undefined, applied: Json | undefined): Json {
  if (!hasUnknown(unknown)) return planned ?? null;
  if (unknown === true) return applied ?? null;
  const resolve = (key: string | number) =>
    resolved(part(planned, key), part(unknown, key), part(applied, key));
  if (Array.isArray(planned)) {
    // The order of a set changes when its values become known.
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
    // The state has "" for an unset string. An empty variable, or an empty `ttl` (never expire), is a setting.
    (inner === '' && name !== name.toUpperCase() && name !== 'ttl') ||
    (typeof inner === 'string' && GENERATED_NAME.test(inner));
  return Object.fromEntries(
    Object.entries(value).flatMap(([name, inner]) => (isOmitted(name, inner) ? [] : [[name, pruned(inner)]])),
  );
}
