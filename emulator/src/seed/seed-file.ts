/** Parses a seed from the text of a YAML or JSON file. */
import { parseYamlOrJson } from '../../../shared/src/input/index.ts';
import type { Path } from './seed-parts.ts';
import { type Seed, seedFrom, type SeedDescription } from './seed.ts';

/** Parses a seed from YAML or JSON text. Throws an error that names the file, line and path of a mistake. */
export function parseSeed(text: string, file: string): Seed {
  const { value, lineOf } = parseYamlOrJson(text, file);
  const locate = (path: Path): string =>
    path.length === 0 ? file : `${file}:${lineOf(path)}: ${path.join('.')}`;
  return seedFrom((value ?? {}) as SeedDescription, locate);
}
