/** Helpers shared by the Avro and Protocol Buffers JSON validators. */
export type Json = Readonly<Record<string, unknown>>;

export const isObject = (value: unknown): value is Json =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** Returns the first result of `findViolation` that is not undefined. */
export function findFirstViolation<T>(
  items: Iterable<T>,
  findViolation: (item: T) => string | undefined,
): string | undefined {
  for (const item of items) {
    const violation = findViolation(item);
    if (violation !== undefined) return violation;
  }
  return undefined;
}
