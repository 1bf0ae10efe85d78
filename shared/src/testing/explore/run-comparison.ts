/**
 * Records each run's work per message and compares it with the fault-free run. Every other run must do the same work,
 * and must not republish a message under a new `dedupId`.
 */
import { BUILT_IN_INVARIANTS, type RunState } from './world.ts';

/** The number of distinct calls per `effect.method`, or of distinct messages per topic. */
type Counts = ReadonlyMap<string, number>;

type MessageWork = Readonly<{
  isCompleted: boolean;
  /** Whether the message ended as a dead letter, a dead job or a compensated saga. */
  isGivenUp: boolean;
  /** The number of calls with distinct arguments, per `effect.method`. */
  effects: Counts;
  /** The number of messages with distinct `dedupId`s, per topic. */
  published: Counts;
  /** The number of documents that the run changed. It is set only if the run has one distinct input message. */
  changed?: number;
}>;

/** Indexed by the message's position in the input. */
export type WorkByMessage = readonly MessageWork[];

export function countDistinct(pairs: readonly (readonly [group: string, value: string])[]): Counts {
  const valuesByGroup = new Map<string, Set<string>>();
  for (const [group, value] of pairs)
    valuesByGroup.set(group, (valuesByGroup.get(group) ?? new Set<string>()).add(value));
  return new Map([...valuesByGroup].map(([group, values]) => [group, values.size]));
}

export function compareWithBaseline(
  runState: RunState,
  workByMessage: WorkByMessage,
  baseline: WorkByMessage,
): void {
  /** If two orders compete for the last item, a fault can change the winner without losing any work. */
  const wasDoneForOtherMessage = (kind: 'effects' | 'published', name: string): boolean =>
    workByMessage.some(
      (otherWork, index) => otherWork[kind].has(name) && baseline[index]?.[kind].has(name) === false,
    );

  for (const [message, actualWork] of workByMessage.entries()) {
    const expectedWork = baseline[message] ?? actualWork;
    for (const [topic, count] of actualWork.published) {
      if (count > (expectedWork.published.get(topic) ?? 1))
        runState.broke(
          BUILT_IN_INVARIANTS.names,
          `${count} different messages were published to ${topic}.`,
          message,
        );
    }
    if (actualWork.isGivenUp || expectedWork.isGivenUp) continue;
    if (expectedWork.isCompleted && !actualWork.isCompleted)
      runState.broke(BUILT_IN_INVARIANTS.lost, 'The handler never finished.', message);
    if ((actualWork.changed ?? 0) < (expectedWork.changed ?? 0))
      runState.broke(
        BUILT_IN_INVARIANTS.lost,
        `${actualWork.changed} of ${expectedWork.changed} documents were changed.`,
        message,
      );
    for (const kind of ['effects', 'published'] as const) {
      for (const [name, count] of expectedWork[kind]) {
        const actualCount = actualWork[kind].get(name) ?? 0;
        if (actualCount >= count || wasDoneForOtherMessage(kind, name)) continue;
        const description = kind === 'effects' ? `calls of ${name} took effect` : `messages reached ${name}`;
        runState.broke(BUILT_IN_INVARIANTS.lost, `${actualCount} of ${count} ${description}.`, message);
      }
    }
  }
}
