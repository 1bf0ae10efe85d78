/** Reads the parts of a seed and tracks their locations for error messages. */

export type Path = readonly (string | number)[];
/** Returns a location for the user: the file, line and path. */
export type FormatLocation = (path: Path) => string;

/** An invalid seed. The message starts with the location of the mistake. */
export class SeedError extends Error {
  constructor(location: string, text: string) {
    super(`${location}: ${text.replaceAll('\n', ' ')}`);
    this.name = 'SeedError';
  }
}

export const locateIn =
  (name: string): FormatLocation =>
  (path) =>
    path.length === 0 ? name : `${name}: ${path.join('.')}`;

export type Options = Readonly<Record<string, unknown>>;
export type NamedItem = Readonly<{ name: string; options: Options; path: Path }>;

/** Throws SeedError if the value is not an object or has a key that is not in `allowedKeys`. */
export function readObject(
  value: unknown,
  path: Path,
  locate: FormatLocation,
  allowedKeys?: readonly string[],
): Options {
  if (!isObject(value)) throw new SeedError(locate(path), `${previewValue(value)} is not an object.`);
  const unknownKey = allowedKeys && Object.keys(value).find((key) => !allowedKeys.includes(key));
  if (unknownKey !== undefined) {
    throw new SeedError(locate([...path, unknownKey]), `unknown. Expected: ${allowedKeys?.join(', ')}.`);
  }
  return value;
}

export function readOptionalString(value: unknown, path: Path, locate: FormatLocation): string | undefined {
  if (value === undefined || value === null) return undefined;
  if (typeof value === 'string' && value !== '') return value;
  throw new SeedError(locate(path), `${previewValue(value)} is not a string.`);
}

/**
 * Reads named items from a list, `[a, { name: b, … }, { c: … }]`, or from an object, `{ a: …, b: … }`. An item's
 * options may be omitted or null.
 */
export function readNamedItems(value: unknown, path: Path, locate: FormatLocation): readonly NamedItem[] {
  if (value === undefined || value === null) return [];
  if (Array.isArray(value)) return value.map((item, index) => readListItem(item, [...path, index], locate));
  if (!isObject(value)) {
    throw new SeedError(
      locate(path),
      `${previewValue(value)} is not valid here. Expected: a list of names, or an object with names as keys.`,
    );
  }
  return Object.entries(value).map(([name, options]) => ({
    name,
    options: readObject(options ?? {}, [...path, name], locate),
    path: [...path, name],
  }));
}

function readListItem(item: unknown, path: Path, locate: FormatLocation): NamedItem {
  if (typeof item === 'string' && item !== '') return { name: item, options: {}, path };
  if (isObject(item)) {
    const { name, ...options } = item;
    if (typeof name === 'string' && name !== '') return { name, options, path };
    const [firstEntry, ...otherEntries] = Object.entries(item);
    if (name === undefined && firstEntry !== undefined && otherEntries.length === 0) {
      return {
        name: firstEntry[0],
        options: readObject(firstEntry[1] ?? {}, path, locate),
        path: [...path, firstEntry[0]],
      };
    }
  }
  throw new SeedError(
    locate(path),
    `${previewValue(item)} has no name. Expected: a name, or an object with a name field.`,
  );
}

const isObject = (value: unknown): value is Options =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

const previewValue = (value: unknown): string => (JSON.stringify(value) ?? String(value)).slice(0, 100);
