/** Finds the settings that an operator has changed outside Terraform. */
import type { MessageLossRisk } from '../losses.ts';
import { describeResource, isInForeignModule, nameOf, type Plan, type ResourceChange } from './plan.ts';
import { flatten } from './plan-attributes.ts';

/** Terraform has just read the database, and a failed read fails the plan. So a failure never turns recovery off. */
export function hasRecovery({ resource_changes: changes = [] }: Plan): boolean | undefined {
  const database = changes.find(({ type }) => type === 'google_firestore_database')?.change.before;
  return database ? isRecoveryOn(database) : undefined;
}

export const isRecoveryOn = (database: Readonly<Record<string, unknown>>): boolean =>
  database['point_in_time_recovery_enablement'] === 'POINT_IN_TIME_RECOVERY_ENABLED';

/** For a team's own Terraform, in which `deploy` cannot pass the database's current setting. */
export const findEndedRecovery = (plan: Plan): readonly MessageLossRisk[] =>
  (plan.resource_changes ?? []).flatMap((resource) => {
    const { before, after } = resource.change;
    const isOurs =
      resource.type === 'google_firestore_database' &&
      !isInForeignModule(plan, resource, 'collection_prefix');
    if (!isOurs || !before || !after || !isRecoveryOn(before) || isRecoveryOn(after)) return [];
    return {
      name: 'stores/firestore',
      option: 'accept',
      harm: "discard the database's history",
      problem: `The plan turns off the point-in-time recovery of the database ${nameOf(resource)}.`,
      remedy:
        'Set `point_in_time_recovery = true` in the module, and plan again. If you turn it off on purpose, skip this advice.',
    };
  });

/** Returns a warning with each manual setting that the plan overwrites. It has no values, because they can be secret. */
export function describeRevertedSettings(plan: Plan): readonly string[] {
  const driftByAddress = new Map(plan.resource_drift?.map(({ address, change }) => [address, change]));
  const lines = (plan.resource_changes ?? []).flatMap((resource) => {
    const names = listReverted(resource.change, driftByAddress.get(resource.address));
    const { text, isNamed } = describeResource(resource);
    return names.length === 0 ? [] : `  ${isNamed ? text : resource.address}: ${names.join(', ')}`;
  });
  if (lines.length === 0) return [];
  const heading = 'Warning: these settings were changed outside Terraform, and this plan sets them back:';
  return [[heading, ...lines].join('\n')];
}

function listReverted(change: ResourceChange['change'], drift?: ResourceChange['change']): readonly string[] {
  if (!drift?.after || !change.after) return [];
  const [stored, live, planned] = [
    valuesByPath(drift.before),
    valuesByPath(drift.after),
    valuesByPath(change.after),
  ];
  // Google computes these values, such as a revision's name, so they change without an operator.
  const unknownPaths = flatten(change.after_unknown).map(([path]) => `${path}.`);
  const isUnknown = (path: string): boolean => unknownPaths.some((unknown) => `${path}.`.startsWith(unknown));
  const paths = [...stored.keys(), ...live.keys()]
    .filter((path) => live.get(path) !== stored.get(path))
    .filter((path) => live.get(path) !== planned.get(path) && !isUnknown(path))
    // gcloud and the console sign each change to Cloud Run in these two fields.
    .filter((path) => path !== 'client' && path !== 'client_version')
    // The provider keeps up to three copies of each label and annotation.
    .map((path) => path.replace(/^(effective|terraform)_/, ''));
  // A block can have no value of its own, as a TTL policy shows.
  const removedBlocks = Object.keys(change.after).filter(
    (key) => hasItems(drift.before?.[key]) && !hasItems(drift.after?.[key]) && hasItems(change.after?.[key]),
  );
  const otherPaths = paths.filter((path) => !removedBlocks.some((key) => path.startsWith(`${key}.`)));
  return [...new Set([...removedBlocks, ...otherPaths])].toSorted();
}

const hasItems = (value: unknown): boolean => Array.isArray(value) && value.length > 0;

const valuesByPath = (attributes: unknown): ReadonlyMap<string, string> =>
  new Map(
    [...Map.groupBy(flatten(attributes), ([path]) => path)].map(([path, entries]) => [path, entries.join()]),
  );
