/** Sets of files in memory. */
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/** Contents by relative path, with forward slashes. */
export type Files = ReadonlyMap<string, Uint8Array>;

/** Excludes the Terraform modules' tests, and the hidden files and state files that running Terraform creates. */
const EXCLUDED_FILE_PATTERN = /^\.|^tests$|\.tfstate/;

/** Reads a folder of Terraform modules or scripts. */
export function readFolder(folder: string): Files {
  const entries = readdirSync(folder, { withFileTypes: true }).filter(
    ({ name }) => !EXCLUDED_FILE_PATTERN.test(name),
  );
  return new Map(
    entries.flatMap((entry): [string, Uint8Array][] => {
      const path = join(folder, entry.name);
      return entry.isDirectory()
        ? [...inFolder(entry.name, readFolder(path))]
        : [[entry.name, readFileSync(path)]];
    }),
  );
}

export const inFolder = (folder: string, files: Files): Files =>
  new Map([...files].map(([path, content]) => [`${folder}/${path}`, content]));

export const sha256Of = (content: Uint8Array): string => createHash('sha256').update(content).digest('hex');

export const encodeJson = (value: object): Uint8Array => Buffer.from(`${JSON.stringify(value, null, 2)}\n`);
