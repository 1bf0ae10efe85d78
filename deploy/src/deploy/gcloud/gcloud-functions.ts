/** Compares the deployed functions with those of the config file. */
import { basename } from 'node:path';
import { settingsFromVariables, type Topology } from '../../config/index.ts';
import { findEditLosses, type MessageLossRisk } from '../losses.ts';
import { findUnreadOutputs } from '../unread-outputs.ts';
import { listChangeSubscriptions } from './gcloud-changes.ts';
import { declaredSubscriptions, type Inventory, variablesOf } from './gcloud-inventory.ts';

/** `listReaders` also finds the subscriptions of other projects, which the inventory lacks. */
export async function findFunctionLosses(
  { project, functions, subscriptions: readers, changeSubscriptions }: Topology,
  { functions: deployed, subscriptions, topics }: Omit<Inventory, 'otherFunctions'>,
  listReaders: (topic: string) => Promise<readonly string[]>,
): Promise<readonly MessageLossRisk[]> {
  const before = new Map(
    deployed.map((each) => [
      basename(each.name),
      settingsFromVariables(each.buildConfig?.entryPoint, variablesOf(each)),
    ]),
  );
  const after = functions.map(
    ({ name, kind, variables }) => [name, settingsFromVariables(kind, variables)] as const,
  );
  const attached = [...subscriptions]
    .filter(([, { topicPath, detached }]) => !detached && topicPath?.startsWith(`projects/${project}/`))
    .map(([id, { topic }]) => ({ id, topic }));
  const planned = [...readers, ...changeSubscriptions];
  const ownIds = new Set([
    ...listChangeSubscriptions({ subscriptions }, [...before.keys()]),
    ...declaredSubscriptions({ subscriptions }).keys(),
    ...[...before.keys()].map((name) => `${name}-push`),
  ]);
  const unreadOutputs = await findUnreadOutputs(
    {
      outputs: after.flatMap(([name, { to }]) =>
        to === undefined ? [] : { name, to, previousTo: before.get(name)?.to },
      ),
      readTopics: [...planned, ...attached.filter(({ id }) => !ownIds.has(id))].map(({ topic }) => topic),
      deletedSubscriptions: attached.filter(
        ({ id, topic }) =>
          ownIds.has(id) && !planned.some((each) => each.name === id && each.topic === topic),
      ),
    },
    async (topic) => (topics.has(topic) ? listReaders(topic) : []),
  );
  return [...findEditLosses(Object.fromEntries(before), Object.fromEntries(after)), ...unreadOutputs];
}
