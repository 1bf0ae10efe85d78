/** Reads the parts of a seed and tracks their locations for error messages. */

export type Path = readonly (string | number)[];
/** Returns a location for the user: the file, line and path. */
export type PlaceOf = (path: Path) => string;

/** An invalid seed. The message starts with the location of the mistake. */
export class SeedError extends Error {
  constructor(place: string, text: string) {
    super(`${place}: ${text.replaceAll('\n', ' ')}`);
    this.name = 'SeedError';
  }
}

export const placeIn =
  (name: string): PlaceOf =>
  (path) =>
    path.length === 0 ? name : `${name}: ${path.join('.')}`;

export type Options = Readonly<Record<string, unknown>>;
export type Named = Readonly<{ name: string; options: Options; path: Path }>;

/** Throws SeedError if the value is not an object or has a key that is not in `known`. */
export function objectAt(value: unknown, path: Path, placeOf: PlaceOf, known?: readonly string[]): Options {
  if (!isObject(value)) throw new SeedError(placeOf(path), `${shown(value)} is not an object.`);
  const unknown = known && Object.keys(value).find((key) => !known.includes(key));
  if (unknown !== undefined) {
    throw new SeedError(placeOf([...path, unknown]), `unknown. Expected: ${known?.join(', ')}.`);
  }
  return value;
}

export function optionalText(value: unknown, path: Path, placeOf: PlaceOf): string | undefined {
  if (value === undefined || value === null) return undefined;
  if (typeof value === 'string' && value !== '') return value;
  throw new SeedError(placeOf(path), `${shown(value)} is not a string.`);
}

/**
 * Reads named items from a list, `[a, { name: b, … }, { c: … }]`, or from an object, `{ a: …, b: … }`. An item's
 * options may be omitted or null.
 */
export function named(value: unknown, path: Path, placeOf: PlaceOf): readonly Named[] {
  if (value === undefined || value === null) return [];
  if (Array.isArray(value)) return value.map((item, index) => listed(item, [...path, index], placeOf));
  if (!isObject(value)) {
    throw new SeedError(
      placeOf(path),
      `${shown(value)} is not valid here. Expected: a list of names, or an object with names as keys.`,
    );
  }
  return Object.entries(value).map(([name, options]) => ({
    name,
    options: objectAt(options ?? {}, [...path, name], placeOf),
    path: [...path, name],
  }));
}

function listed(item: unknown, path: Path, placeOf: PlaceOf): Named {
  if (typeof item === 'string' && item !== '') return { name: item, options: {}, path };
  if (isObject(item)) {
    const { name, ...options } = item;
    if (typeof name === 'string' && name !== '') return { name, options, path };
    const [only, ...more] = Object.entries(item);
    if (name === undefined && only !== undefined && more.length === 0) {
      return { name: only[0], options: objectAt(only[1] ?? {}, path, placeOf), path: [...path, only[0]] };
    }
  }
  throw new SeedError(
    placeOf(path),
    `${shown(item)} has no name. Expected: a name, or an object with a name field.`,
  );
}

const isObject = (value: unknown): value is Options =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

const shown = (value: unknown): string => (JSON.stringify(value) ?? String(value)).slice(0, 100);
