/** Finds the settings that an operator has changed outside Terraform. */
import { describeResource, type Plan, type ResourceChange } from './plan.ts';
import { flatten } from './plan-attributes.ts';

/** Terraform has just read the database, and a failed read fails the plan. So a failure never turns recovery off. */
export function hasRecovery({ resource_changes: changes = [] }: Plan): boolean | undefined {
  const database = changes.find(({ type }) => type === 'google_firestore_database')?.change.before;
  return database ? isRecoveryOn(database) : undefined;
}

export const isRecoveryOn = (database: Readonly<Record<string, unknown>>): boolean =>
  database['point_in_time_recovery_enablement'] === 'POINT_IN_TIME_RECOVERY_ENABLED';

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
  // Google computes these values, such as a revision's name. Only a removal, as of a TTL policy, shows an operator.
  const unknownPaths = flatten(change.after_unknown).map(([path]) => `${path}.`);
  const isUnknown = (path: string): boolean => unknownPaths.some((unknown) => `${path}.`.startsWith(unknown));
  const paths = [...stored.keys(), ...live.keys()]
    .filter((path) => live.get(path) !== stored.get(path))
    .filter((path) => (isUnknown(path) ? !live.has(path) : live.get(path) !== planned.get(path)))
    // gcloud and the console sign each change to Cloud Run in these two fields.
    .filter((path) => path !== 'client' && path !== 'client_version')
    // The provider keeps up to three copies of each label and annotation.
    .map((path) => path.replace(/^(effective|terraform)_/, ''));
  return [...new Set(paths)].toSorted();
}

const valuesByPath = (attributes: unknown): ReadonlyMap<string, string> =>
  new Map(
    [...Map.groupBy(flatten(attributes), ([path]) => path)].map(([path, entries]) => [path, entries.join()]),
  );
