/** Tests a documented limit with two cases: a write at the limit is accepted, and a write beyond it is rejected. */
import { accepted, type FirestoreCase, type of, refused } from './expect.ts';
import type { FirestoreWorld } from './world.ts';

export const write = ({ commit, doc }: FirestoreWorld, path: string, fields: object = {}) =>
  commit({ update: { name: doc(path), fields } });

type Make = ReturnType<typeof of>;
/**
 * Returns two cases for a limit: the write `at` must be accepted, and the write `beyond` must fail with
 * INVALID_ARGUMENT.
 */
export function limit(
  make: Make,
  what: string,
  source: string,
  at: Written,
  beyond: Written,
): readonly FirestoreCase[] {
  const [good, bad] = [at, beyond].map(([what]) => what);
  return [
    make(`${what}: ${good} is accepted`, source, async (world) => {
      await accepted(write(world, ...at[1]), `${what}: ${good}`);
    }),
    make(`${what}: ${bad} answers INVALID_ARGUMENT`, source, async (world) => {
      await refused(write(world, ...beyond[1]), 'INVALID_ARGUMENT', `${what}: ${bad}`);
    }),
  ];
}
export type Written = readonly [what: string, write: readonly [path: string, fields?: object]];
