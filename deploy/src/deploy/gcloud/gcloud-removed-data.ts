/** Decides which topics and which database `--destroy` deletes. It keeps those that the deployment did not create. */
import type { DeployTarget } from '../deployer.ts';
import { RETAINED_DESCRIPTIONS } from '../destroy.ts';
import { type Inventory, isCreatedByScript } from './gcloud-inventory.ts';
import { PRODUCT_NAME, topicsOf } from './gcloud-names.ts';
import type { GcloudProject } from './gcloud-project.ts';
import { readRecord } from './gcloud-record.ts';

type Config = DeployTarget['config'];

/** Returns the subscriptions that a topic still has after the removal of `deletedIds`. */
export const otherReadersOf = (
  topic: string,
  { subscriptions }: Inventory,
  deletedIds: readonly string[],
): readonly string[] =>
  [...subscriptions].flatMap(([id, each]) => (each.topic === topic && !deletedIds.includes(id) ? id : []));

/**
 * A topic of the config file is deleted only if it has the script's label. A dead-letter or return topic without the
 * label is recognized by its name, unless another program reads it.
 */
export function findTopics(
  config: Config,
  inventory: Inventory,
  derivedNames: readonly string[],
  deletedSubscriptions: readonly string[],
): Readonly<Record<'deleted' | 'kept', readonly string[]>> {
  const { deleted = [], kept = [] } = Object.groupBy(
    [...topicsOf(config).used, ...derivedNames].filter((name) => inventory.topics.has(name)),
    (name) =>
      isCreatedByScript(inventory.topics.get(name) ?? { name }) ||
      (derivedNames.includes(name) && otherReadersOf(name, inventory, deletedSubscriptions).length === 0)
        ? 'deleted'
        : 'kept',
  );
  return {
    deleted,
    kept: kept.map(
      (name) =>
        `the topic ${name}, because no label shows that deploy created it. To delete it, run: gcloud pubsub topics delete ${name} --project=${config.project}`,
    ),
  };
}

/** A database has no labels. It is deleted if it has the toolkit's default name, and the record shows no other owner. */
export async function findDatabase(
  project: GcloudProject,
  config: Config,
): Promise<Readonly<{ deleted: string | undefined; kept: readonly string[] }>> {
  const { name, existing } = config.database;
  const existingIds = await project.ids('firestore', 'firestore', 'databases', 'list');
  if (!existingIds.includes(name)) return { deleted: undefined, kept: [] };
  const mayBeForeign = async (): Promise<boolean> => {
    const stored = await readRecord(project, config);
    return stored.kind === 'found' ? stored.record.isDatabaseForeign : stored.kind === 'unreadable';
  };
  return name !== PRODUCT_NAME || existing || (await mayBeForeign())
    ? { deleted: undefined, kept: [RETAINED_DESCRIPTIONS.database(name)] }
    : { deleted: name, kept: [] };
}
