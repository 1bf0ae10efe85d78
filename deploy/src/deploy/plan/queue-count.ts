/** Reviews a change of `republisher.queues`. Counts the planned queues, because an apply may have ended halfway. */
import { usesQueue } from '../../../../shared/src/config/index.ts';
import type { DeploymentLayout, MessageLossRisk } from '../losses.ts';

type Side = 'before' | 'after';
type Change = Readonly<{
  address: string;
  change: Partial<Record<Side, Readonly<Record<string, unknown>> | null>> & { importing?: object };
}>;
type QueueCounts = Readonly<Record<Side, number> & { layout: DeploymentLayout }>;

/** Returns the highest queue number of each `stack` module that the plan keeps, or 0 if it has no delay queue. */
const countQueues = (changes: readonly Change[]): readonly QueueCounts[] =>
  changes.flatMap((topology) => {
    const stack = /^(.*)\.terraform_data\.topology$/.exec(topology.address)?.[1];
    if (stack === undefined || !topology.change.after) return [];
    const prefix = `${stack}.module.queues[0].google_cloud_tasks_queue.queues["delay`;
    const counts = { before: 0, after: 0 };
    for (const { address, change } of changes.filter((each) => each.address.startsWith(prefix))) {
      const number = Number.parseInt(address.slice(prefix.length), 10) || 1;
      if (change.before && !change.importing) counts.before = Math.max(counts.before, number);
      if (change.after) counts.after = Math.max(counts.after, number);
    }
    return { ...counts, layout: topology.change.after['input'] as DeploymentLayout };
  });

export const findRemovedQueues = (changes: readonly Change[]): readonly MessageLossRisk[] =>
  countQueues(changes)
    .filter(({ before, after }) => before > Math.max(after, 1))
    .map(({ before, after }) => ({
      problem: `The number of delay queues falls from ${before} to ${after}. A queue can hold tasks for 30 days, and deleting it loses them.`,
      remedy: `Keep \`republisher.queues\` at ${before}, even if nothing delays any more. An idle queue costs nothing.`,
    }));

/** Task names deduplicate only within one queue, and adding a queue moves some names to it. */
export const findAddedQueues = (changes: readonly Change[]): readonly MessageLossRisk[] =>
  countQueues(changes).flatMap(({ before, after, layout }) => {
    if (before === 0 || after <= before) return [];
    const consumers = [
      ...Object.entries(layout.subscribers).flatMap(([name, each]) =>
        usesQueue(each) && !each.once && !each.inbox ? name : [],
      ),
      ...Object.values(layout.functions).flatMap(({ kind, to }) =>
        kind === 'delay' ? `the consumers of ${to}` : [],
      ),
    ];
    if (consumers.length === 0) return [];
    return {
      name: 'republisher',
      option: 'accept',
      problem:
        '`republisher.queues` is raised. A delayed message that is redelivered during this change can arrive twice.',
      remedy: `First make sure that these have \`once\` or are idempotent: ${consumers.join(', ')}.`,
    };
  });
