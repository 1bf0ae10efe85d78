/** The parts of a deployment that decide where a dead letter goes, as they are between two calls of a deployment tool. */
import { isDeepStrictEqual } from 'node:util';

export type Release = 'previous' | 'current';

type DeadLetterSubscription = Readonly<{
  topic: string;
  /** Missing if the messages wait: in a pull subscription, or because its push account may not call the worker. */
  endpoint?: string | undefined;
  /** Whether the subscription or its topic keeps acknowledged messages. */
  retainsAcked: boolean;
}>;

export type Stage = Readonly<{
  /** Desk's worker, with the code that serves its requests. */
  worker?: Readonly<{ release: Release; url: string; description: string }> | undefined;
  /** By ID. */
  subscriptions: Readonly<Record<string, DeadLetterSubscription>>;
}>;

export const isDeadLetterTopic = (id: string): boolean => id.endsWith('-dead-letters');

/** Most calls change none of these parts. */
export const withoutRepeats = (stages: readonly Stage[]): readonly Stage[] =>
  stages.filter((stage, index) => !isDeepStrictEqual(stage, stages[index - 1]));

/** Describes the changes from one stage to the next, for a test's title. */
export function describeStep(before: Stage, after: Stage): string {
  const ids = new Set([...Object.keys(before.subscriptions), ...Object.keys(after.subscriptions)]);
  return [...ids]
    .filter((id) => !isDeepStrictEqual(before.subscriptions[id], after.subscriptions[id]))
    .map((id) => `${id in after.subscriptions ? 'setting up' : 'deleting'} ${id}`)
    .concat(isDeepStrictEqual(before.worker, after.worker) ? [] : 'releasing the worker')
    .join(' and ');
}
