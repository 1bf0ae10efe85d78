/** A small seeded random number generator (mulberry32), so that one seed reproduces a whole fault schedule. */
export type Random = Readonly<{
  /** Returns true with the given probability. */
  chance(probability: number): boolean;
  /** Returns an integer from 0 to `limit - 1`. */
  upTo(limit: number): number;
  pick<Item>(items: readonly Item[]): Item;
}>;

export function randomFrom(seed: number): Random {
  let state = seed >>> 0;
  const next = (): number => {
    state = (state + 0x6d2b79f5) >>> 0;
    let mixedBits = Math.imul(state ^ (state >>> 15), state | 1);
    mixedBits ^= mixedBits + Math.imul(mixedBits ^ (mixedBits >>> 7), mixedBits | 61);
    return ((mixedBits ^ (mixedBits >>> 14)) >>> 0) / 2 ** 32;
  };
  const upTo = (limit: number): number => Math.floor(next() * limit);
  return {
    chance: (probability) => next() < probability,
    upTo,
    pick<Item>(items: readonly Item[]) {
      return items[upTo(items.length)] as Item;
    },
  };
}
