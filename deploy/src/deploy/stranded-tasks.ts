/**
 * Finds the delayed messages that `--retire` would strand although the republisher stays. A message without a schedule
 * exists only as a task, and Cloud Tasks cannot filter, so the search may download every task.
 */
import { deriveTopology } from '../config/index.ts';
import type { DeployTarget } from './deployer.ts';
import type { GoogleProject } from './google/google-project.ts';
import type { MessageLossRisk } from './losses.ts';
import { print } from './run-tool.ts';
import { listDelayQueues, lossIf } from './waiting-work.ts';

/** The library's `scanDelayedTopics`. `queue` and `topic` are full names. */
export type ScanDelayedTopics = (
  fetch: GoogleProject['fetch'],
  queue: string,
  isDone: (topic: string) => boolean,
) => Promise<void>;

const TASK_ADVICE =
  'Restore it until they are delivered, or cancel them. "desk delayed list" shows them: see docs/deploy/changes.md#rename-or-remove-a-subscriber.';

/** Reads no task unless `retiredNames` has a removed consumer, and no remaining consumer delays to its topic. */
export async function findStrandedTasks(
  google: GoogleProject,
  config: DeployTarget['config'],
  losses: readonly MessageLossRisk[],
  retiredNames: readonly string[],
  scan: ScanDelayedTopics,
): Promise<readonly MessageLossRisk[]> {
  // `findWaitingWork` then stops at any task.
  if (losses.some(({ name, option }) => name === 'republisher' && option !== 'accept')) return [];
  const allowedTopics = deriveTopology(config).republisher?.allowedTopics ?? [];
  const consumers = losses.flatMap(({ name, delayTopics = [] }) => {
    const topics = delayTopics
      .filter((id) => !allowedTopics.includes(id))
      .map((id) => `projects/${config.project}/topics/${id}`);
    return name !== undefined && retiredNames.includes(name) && topics.length > 0 ? { name, topics } : [];
  });
  if (consumers.length === 0) return [];

  print('Searching the delay queues for messages that would be stranded…');
  const reader = google.forOptionalCalls();
  const strandedNames = new Set<string>();
  // One consumer's task must not end the search, because `--accept` for that consumer would then hide the others.
  const isDone = (topic: string): boolean => {
    for (const { name, topics } of consumers) if (topics.includes(topic)) strandedNames.add(name);
    return strandedNames.size === consumers.length;
  };
  const search = (async (): Promise<void> => {
    for (const id of listDelayQueues(config)) {
      const queue = `projects/${config.project}/locations/${config.region}/queues/${id}`;
      if (strandedNames.size < consumers.length) await scan(reader.fetch.bind(reader), queue, isDone);
    }
  })();
  const hasTask = async (name: string): Promise<boolean> => {
    await search.catch((error: unknown) => {
      if (!strandedNames.has(name)) throw error;
    });
    return strandedNames.has(name);
  };
  const findings = await Promise.all(
    consumers.map(async ({ name }) =>
      lossIf(hasTask(name), name, `"${name}"`, 'delayed messages', TASK_ADVICE),
    ),
  );
  return findings.flat();
}
