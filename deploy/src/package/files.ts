/** Sets of files in memory. */
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join, relative, sep } from 'node:path';

/** Contents by relative path, with forward slashes. */
export type Files = ReadonlyMap<string, Uint8Array>;

/** Excludes the Terraform modules' tests, and the hidden files and state files that running Terraform creates. */
const EXCLUDED_FILE_PATTERN = /^\.|^tests$|\.tfstate/;

/** Reads a folder of Terraform modules or scripts. */
export function readFolder(folder: string): Files {
  const paths = readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => !entry.isDirectory())
    .map(({ parentPath, name }) => relative(folder, join(parentPath, name)).split(sep))
    .filter((names) => !names.some((name) => EXCLUDED_FILE_PATTERN.test(name)))
    .map((names) => names.join('/'));
  return new Map(paths.toSorted().map((path) => [path, readFileSync(join(folder, path))]));
}

export const inFolder = (folder: string, files: Files): Files =>
  new Map([...files].map(([path, content]) => [`${folder}/${path}`, content]));

export const sha256Of = (content: Uint8Array): string => createHash('sha256').update(content).digest('hex');

export const encodeJson = (value: object): Uint8Array => Buffer.from(`${JSON.stringify(value, null, 2)}\n`);
