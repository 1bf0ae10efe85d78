/** Finds the dependencies that Google's build cannot download, because they are on the user's machine. */
import { existsSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import { entries } from 'tar';
import { readText } from '../../../../shared/src/input/index.ts';
import { shortPath } from '../../deploy/run-tool.ts';
import { isIgnoredFolder } from './gitignore.ts';
import { MAX_BYTES, pathInside } from './project-files.ts';
import { isSecretContent, isSecretName, rejectToken } from './secrets.ts';

type Dependencies = Readonly<Record<string, string>>;

export type Manifest = Readonly<{
  name?: string;
  version?: string;
  main?: unknown;
  bin?: string | Readonly<Record<string, string>>;
  packageManager?: string;
  workspaces?: string[] | Readonly<{ packages?: string[] }> | undefined;
  overrides?: object;
  devEngines?: object;
  dependencies?: Dependencies;
  devDependencies?: Dependencies;
  optionalDependencies?: Dependencies;
  engines?: Readonly<Record<string, string>>;
  scripts?: Readonly<Record<string, string>>;
}>;

export type NpmLock = Readonly<{
  packages?: Readonly<
    Record<string, Manifest & Readonly<{ resolved?: string; link?: boolean; dev?: boolean }>>
  >;
}>;

const LOCAL_SPECIFIER = /^(?:(?:file|link|portal):|(?=\.{0,2}\/|~\/))(.*)$/;

export function readJson(file: string): object {
  const text = readText(file, { name: shortPath(file), maxBytes: MAX_BYTES });
  try {
    const value: unknown = JSON.parse(text);
    if (typeof value === 'object' && value !== null) return value;
  } catch {
    // The parser's message would quote the file, which may hold a token.
  }
  throw new Error(`${shortPath(file)} is not a JSON object. Repair it, and run the command again.`);
}

export const allDependencies = (manifest: Manifest): Dependencies => ({
  ...manifest.devDependencies,
  ...manifest.optionalDependencies,
  ...manifest.dependencies,
});

/**
 * Returns the archive paths of the tarballs and folders that the project depends on. Throws if one is missing or
 * outside the project. `replacedName` is a dependency that the archive provides in another way.
 */
export function findLocalDependencies(
  root: string,
  configFolder: string,
  manifests: ReadonlyMap<string, Manifest>,
  lock: NpmLock,
  replacedName?: string,
): readonly string[] {
  const paths = new Set<string>();
  const visit = (folder: string, dependencies: Dependencies, isWorkspace = false): void => {
    for (const [name, specifier] of Object.entries(dependencies)) {
      if (name === replacedName) continue;
      if (specifier.startsWith('git+file:')) throw outsideError(name, specifier);
      const target = LOCAL_SPECIFIER.exec(specifier)?.[1];
      // A workspace package installs even if its link is broken.
      if (target === undefined || (isWorkspace && specifier.startsWith('link:'))) continue;
      const path = locate(root, name, folder, target);
      if (path === '' || paths.has(path) || (isWorkspace && manifests.has(path))) continue;
      // Another package's folder dependency is uploaded without its ignored files, which may be secrets.
      const isOtherPackage = isWorkspace && folder !== join(root, configFolder);
      if (isOtherPackage && statSync(join(root, path)).isDirectory() && !isIgnoredFolder(root, path))
        continue;
      paths.add(path);
      const file = join(root, path, 'package.json');
      if (existsSync(file)) visit(join(root, path), allDependencies(readJson(file)));
    }
  };
  for (const [folder, manifest] of manifests)
    if (folder === '' || !isIgnoredFolder(root, folder))
      visit(join(root, folder), allDependencies(manifest), folder !== '');
  for (const [key, { resolved = '', link }] of Object.entries(lock.packages ?? {})) {
    const name = key.replace(/^.*node_modules\//, '');
    // A link may be a workspace, which `.gitignore` applies to.
    if (link === true) locate(root, name, root, resolved);
    else visit(root, { [name]: resolved });
  }
  return [...paths];
}

function locate(root: string, name: string, folder: string, target: string): string {
  const file = resolve(folder, target.replace(/^~(?=\/)/, homedir()));
  // An absolute path does not exist on the build machine, even if it leads into the project.
  if (/^(~|\/|\w:)/.test(target) || pathInside(root, file) === undefined) throw outsideError(name, target);
  if (!existsSync(file))
    throw new Error(`The dependency ${name} is installed from ${target}, which does not exist.`);
  const path = pathInside(root, realpathSync(file));
  if (path === undefined) throw outsideError(name, target);
  return path;
}

const outsideError = (name: string, target: string): Error =>
  new Error(
    `The dependency ${name} is installed from ${target}, but only the lock file's folder is uploaded. Copy it into that folder and install it with a relative path, or build your own image and set \`image\`.`,
  );

/** Throws if a dependency is a tarball with a secret. Removing the secret would break the checksum in the lock file. */
export async function rejectSecretsInTarball(root: string, path: string): Promise<void> {
  const file = join(root, path);
  if (!statSync(file).isFile()) return;
  for await (const [name, content] of readTarball(file, path)) {
    if (name.split('/').some(isSecretName) || isSecretContent(content)) {
      throw new Error(
        `${path} contains ${name}, which may hold a secret. Pack and install that dependency again without it.`,
      );
    }
    rejectToken(`${path}/${name}`, content);
  }
}

async function* readTarball(file: string, path: string): AsyncGenerator<readonly [string, Uint8Array]> {
  try {
    for await (const entry of entries(readFileSync(file), { strict: true })) {
      if (entry.size > MAX_BYTES) throw new Error(`${entry.path} is too large`);
      yield [entry.path, await entry.bytes()];
    }
  } catch (cause) {
    throw new Error(`${path} is not a tarball that can be checked for secrets: ${(cause as Error).message}`, {
      cause,
    });
  }
}
