/**
 * The points at which a simulated process can crash. A point is identified by a request name, or by the source line
 * that awaits the request. The list of lines is read from the source files, because crash counts are only meaningful if
 * no point is missing.
 */
import { readFileSync } from 'node:fs';
import { getCallSites } from 'node:util';
import type { CrashTiming } from '#shared/testing/engine/process.ts';

/** A crash point that is named after its request, such as `before commit`. */
export type Named<Request extends string> = `${CrashTiming} ${Request}`;

/** Returns the crash points before and after each request. */
export const placesOf = <Request extends string>(requests: readonly Request[]): readonly Named<Request>[] =>
  requests.flatMap((request): Named<Request>[] => [`before ${request}`, `after ${request}`]);

/** A pattern match in a source file. */
export type Matched = Readonly<{
  file: string;
  /** The line number, starting at 1. */
  line: number;
  match: RegExpMatchArray;
  /** The whole line. */
  text: string;
  /** The lines above the match. */
  above: readonly string[];
}>;

/** Finds the matches of a global pattern in these files of a folder. Skips comment lines. */
export function matchesIn(folder: URL, files: readonly string[], pattern: RegExp): readonly Matched[] {
  return files.flatMap((file) => {
    const lines = readFileSync(new URL(file, folder), 'utf8').split('\n');
    return lines.flatMap((text, index) => {
      if (/^\s*(?:\/?\*|\/\/)/.test(text)) return [];
      const above = lines.slice(0, index);
      return [...text.matchAll(pattern)].map((match) => ({ file, line: index + 1, match, text, above }));
    });
  });
}

/**
 * Returns `file.ts:line` of the innermost stack frame whose file matches the pattern. The pattern's first group is the
 * file name.
 *
 * The parameter `frames` limits how much of the stack is inspected, because inspection is slow. Frames from before an
 * await are not available.
 */
export function callerIn(files: RegExp, frames = 24): string | undefined {
  for (const { scriptName, lineNumber } of getCallSites(frames + 1).slice(1)) {
    const file = files.exec(scriptName)?.[1];
    if (file !== undefined) return `${file}:${lineNumber}`;
  }
  return undefined;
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
