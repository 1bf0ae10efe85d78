/** The REST calls for Postgres and Redis that a deployment with Terraform needs around its plan. */
import { qualifyName } from '../../config/index.ts';
import type { DeployTarget } from '../deployer.ts';
import type { GoogleProject } from '../google/google-project.ts';
import { MAX_RETRIES } from '../google/retry.ts';
import type { TerraformRoot } from './terraform-root.ts';

/** The attributes that locate an instance, as they are in a Terraform state or plan. */
type StoreInstance = Readonly<{ type: string; attributes: Readonly<Record<string, unknown>> | null }>;

/** The address range that the store-postgres module reserves. */
export const ownRange = (config: DeployTarget['config']): string =>
  `${qualifyName('guarantees', config)}-peering`;
export const isToolkitRange = (range: string): boolean => /^guarantees-(.+-)?peering$/.test(range);

export const isStoreInstance = ({ type }: Readonly<{ type: string }>): boolean =>
  type === 'google_sql_database_instance' || type === 'google_redis_instance';

/** If the file creates Postgres, returns the ranges of the network's private services connection. It can have only one. */
export async function readPeeringRanges(
  google: GoogleProject,
  projectNumber: string,
  { stores: { postgres, network } }: DeployTarget['config'],
): Promise<readonly string[]> {
  if (!postgres?.create) return [];
  const connections = await google.list<Readonly<{ reservedPeeringRanges?: readonly string[] }>>(
    'servicenetworking',
    `services/servicenetworking.googleapis.com/connections?network=projects/${projectNumber}/global/networks/${network}`,
    'connections',
  );
  return (connections ?? []).flatMap((each) => each.reservedPeeringRanges ?? []);
}

/**
 * Deletes instances with all their data, because the provider refuses to delete an instance that its state marks as
 * protected. Plan again afterward. It can be repeated after an interruption.
 */
export async function deleteInstances(
  google: GoogleProject,
  root: TerraformRoot,
  instances: readonly StoreInstance[],
): Promise<void> {
  for (const { type, attributes } of instances) {
    const [name, region] = [String(attributes?.['name']), String(attributes?.['region'])];
    if (type === 'google_redis_instance') {
      await google.change('DELETE', 'redis', `projects/${google.id}/locations/${region}/instances/${name}`);
    } else {
      // Every plan would fail while the state has a database or user of a deleted instance.
      await root.forget((address) => /\.google_sql_(database|user)\./.test(address));
      await deleteCloudSqlInstance(google, name);
    }
  }
}

async function deleteCloudSqlInstance(google: GoogleProject, name: string): Promise<void> {
  // Lists the instances, because Cloud SQL may return 403 for one that does not exist.
  const collection = `projects/${google.id}/instances`;
  const exists = async (): Promise<boolean | undefined> =>
    (await google.list<Readonly<{ name: string }>>('sqladmin', collection, 'items'))?.some(
      (each) => each.name === name,
    );
  if (!(await exists())) return;
  const isGone = async (): Promise<boolean> => (await exists()) === false;
  const unprotected = { settings: { deletionProtectionEnabled: false } };
  await google.change('PATCH', 'sqladmin', `${collection}/${name}`, unprotected);
  await google.retry(
    // Cloud SQL can forget the operation together with its instance.
    async () => google.change('DELETE', 'sqladmin', `${collection}/${name}`, undefined, isGone),
    ({ message }) => (message.includes('"INTERNAL_ERROR"') ? MAX_RETRIES : 0),
  );
}
