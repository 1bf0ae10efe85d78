/**
 * Reads the changes in the output of `terraform show -json`. It detects changes that could lose messages with the same
 * code as `pubsub-guarantees deploy`.
 */

type Change = Readonly<{ address: string; change: Readonly<{ actions: readonly string[] }> }>;
export type ShownPlan = Readonly<{ resource_changes?: readonly Change[] }>;

// Imported by path, because the emulator package does not export it.
const { findLosses } = (await import(
  new URL('../../src/deploy/plan/plan.ts', import.meta.url).href
)) as Readonly<{ findLosses: (plan: ShownPlan) => readonly Readonly<{ problem: string }>[] }>;

/** Returns one line for each change that could lose messages. */
export const lost = (plan: ShownPlan): readonly string[] => findLosses(plan).map(({ problem }) => problem);

/** Returns one line for each changed resource, such as `delete+create ADDRESS`. */
export const actionsOf = ({ resource_changes: changes = [] }: ShownPlan): readonly string[] =>
  changes
    .filter(({ change: { actions } }) => actions.join() !== 'no-op')
    .map(({ address, change: { actions } }) => `${actions.join('+')} ${address}`);
