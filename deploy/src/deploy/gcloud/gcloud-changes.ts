/** Compares each deployed NAME-schedule-changes with the config file. */
import { basename } from 'node:path';
import type { Topology } from '../../config/index.ts';
import { isChangeSubscription, NAME_SUFFIXES } from '../../../../shared/src/config/index.ts';
import type { Inventory } from './gcloud-inventory.ts';

/** Returns the IDs of the deployed subscriptions for the changes to the schedules of these functions. */
export const listChangeSubscriptions = (
  { subscriptions }: Pick<Inventory, 'subscriptions'>,
  functions: readonly string[],
): readonly string[] =>
  functions
    .map((name) => name + NAME_SUFFIXES.changesSubscription)
    .filter((name) => isChangeSubscription({ name, filter: subscriptions.get(name)?.filter }));

/** The script creates and replaces them. `deploy` deletes them, because the script does not know a former function. */
export function planChangeSubscriptions(
  { changeSubscriptions }: Topology,
  inventory: Inventory,
): readonly Readonly<{ action: 'create' | 'replace' | 'delete'; id: string }>[] {
  const deployedFunctions = inventory.functions.map(({ name }) => basename(name));
  return [
    ...changeSubscriptions.flatMap(({ name: id, topic, filter }) => {
      const live = inventory.subscriptions.get(id);
      if (live?.topic === topic && live.filter === filter) return [];
      return { action: live ? 'replace' : 'create', id } as const;
    }),
    ...listChangeSubscriptions(inventory, deployedFunctions)
      .filter((id) => !changeSubscriptions.some(({ name }) => name === id))
      .map((id) => ({ action: 'delete', id }) as const),
  ];
}
