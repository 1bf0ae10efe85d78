/** Parses a seed from the text of a YAML or JSON file. */
import { parseYamlOrJson } from '../input/index.js';
import type { Path } from './named.ts';
import { type Seed, seedFrom, type SeedDescription } from './seed.ts';

/** Throws an error of one line that names the file, the line and the place. */
export function parseSeed(text: string, file: string): Seed {
  const { value, lineOf } = parseYamlOrJson(text, file);
  const placeOf = (path: Path): string =>
    path.length === 0 ? file : `${file}:${lineOf(path)}: ${path.join('.')}`;
  return seedFrom((value ?? {}) as SeedDescription, placeOf);
}
