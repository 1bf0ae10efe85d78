/** The rule for the number of tasks that the wake queue runs at once. Run `npm run generate` after a change. */

export const WAKE_CONCURRENCY = {
  /** Half of an instance's 80 request slots. The other half stays free for pushes. */
  perInstance: 40,
  min: 100,
  /** The Cloud Tasks limit for one queue. */
  max: 5_000,
} as const;

/**
 * Returns the wake queue's limit on running tasks. Each list has the `maxInstances` of the programs that the queue wakes.
 * The lowest value counts, because every task can go to the same program.
 */
export function wakeConcurrency(services: readonly number[], functions: readonly number[] = []): number {
  const { perInstance, min, max } = WAKE_CONCURRENCY;
  // A function only publishes, so its wake-ups are short.
  if (services.length === 0) return min;
  return Math.min(max, Math.max(min, perInstance * Math.min(...services, ...functions)));
}
