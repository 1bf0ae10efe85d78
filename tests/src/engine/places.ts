/**
 * The points at which a simulated process can crash. A point is named after a request to a port, so that renaming or
 * moving the code under test cannot change it.
 */
import type { CrashTiming } from '#shared/testing/engine/process.ts';

/** A crash point that is named after its request, such as `before commit`. */
export type Named<Request extends string> = `${CrashTiming} ${Request}`;

/** Returns the crash points before and after each request. */
export const placesOf = <Request extends string>(requests: readonly Request[]): readonly Named<Request>[] =>
  requests.flatMap((request): Named<Request>[] => [`before ${request}`, `after ${request}`]);

/** Returns the crash points whose names contain `target`. Throws if there are none. */
export function placesMatching<Place extends string>(
  places: readonly Place[],
  target: string,
): readonly Place[] {
  const matching = places.filter((place) => place.includes(target));
  if (matching.length === 0)
    throw new Error(`No crash point matches "${target}". Use one of: ${places.join(', ')}.`);
  return matching;
}

/** A planned crash. It happens the `hit`-th time that any process reaches the crash point `place`, counting from 1. */
export type Death<Place extends string> = Readonly<{ place: Place; hit: number }>;

export type Deaths<Place extends string> = Readonly<{
  /** Records that a process has reached this crash point, and returns whether it must crash now. */
  dies(place: Place): boolean;
  /** The crash points with a planned crash that has not happened yet. */
  open(): readonly Place[];
}>;

/** Tracks when each planned crash in `deaths` is due. Calls `died` with the crash point whenever one happens. */
export function plannedDeaths<Place extends string>(
  deaths: readonly Death<Place>[],
  died: (place: Place) => void = () => {},
): Deaths<Place> {
  const due = deaths.map((death) => ({ ...death }));
  return {
    dies(place) {
      const here = due.filter((one) => one.place === place && one.hit > 0);
      for (const one of here) one.hit -= 1;
      if (!here.some(({ hit }) => hit === 0)) return false;
      died(place);
      return true;
    },
    open: () => due.filter(({ hit }) => hit > 0).map(({ place }) => place),
  };
}

/** Counts crashes by crash point. */
export type Tally = Readonly<{
  add(place: string): void;
  of(place: string): number;
  /** Every crash point that was added. */
  places(): readonly string[];
}>;

export function newTally(): Tally {
  const counts = new Map<string, number>();
  const of = (place: string): number => counts.get(place) ?? 0;
  return { of, add: (place) => void counts.set(place, of(place) + 1), places: () => [...counts.keys()] };
}
