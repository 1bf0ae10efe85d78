/** Checks before the upload that Google's build can install the project's Node, package manager and lock file. */
import { readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import semver from 'semver';
import { lockedPath } from '../locked-path.ts';
import { type Project, readYaml } from './project.ts';

export const DEFAULT_NODE_VERSION = '24.x';

type PnpmSection = Readonly<Record<string, Readonly<{ specifier?: string }>>>;
type PnpmLock = Readonly<{
  overrides?: object;
  importers?: Readonly<Record<string, Readonly<Record<string, PnpmSection>>>>;
}>;

/** Returns the `engines` of the uploaded `package.json`. */
export function chooseEngines({ folder, manager, manifests }: Project): Readonly<Record<string, string>> {
  const { engines, packageManager } = manifests.get('') ?? {};
  const node = engines?.['node'] ?? manifests.get(folder)?.engines?.['node'] ?? DEFAULT_NODE_VERSION;
  if (semver.validRange(node) !== null && !semver.intersects(node, '>=22'))
    throw new Error(
      `engines.node in package.json is "${node}", but the build needs Node 22 or later. Use "${DEFAULT_NODE_VERSION}".`,
    );
  // Google would install the newest version in the range, whatever `packageManager` names.
  const [name, version = ''] = (packageManager ?? '').split(/[@+]/);
  const range = name === manager ? engines?.[manager] : undefined;
  return {
    node,
    ...engines,
    ...(range !== undefined && semver.satisfies(version, range) && { [manager]: version }),
  };
}

/** Throws if `npm ci` would fail. Returns warnings for pnpm and Yarn, whose settings can permit a difference. */
export function checkLockFile(project: Project): readonly string[] {
  const { manager, manifests, lockFiles } = project;
  const isStale = staleTest(project);
  const workspaceNames = new Set([...manifests.values()].map(({ name }) => name));
  return [...manifests].flatMap(([folder, { dependencies, devDependencies, optionalDependencies = {} }]) => {
    const names = Object.entries({ ...dependencies, ...devDependencies })
      .filter(
        ([name, range]) =>
          !workspaceNames.has(name) &&
          !(name in optionalDependencies) &&
          semver.validRange(range) !== null &&
          isStale(folder, name, range),
      )
      .map(([name]) => name);
    if (names.length === 0) return [];
    const problem = `${lockFiles[0]} does not match ${posix.join(folder, 'package.json')} for ${names.join(', ')}. Run ${manager} install.`;
    if (manager === 'npm') throw new Error(problem);
    return [problem];
  });
}

function staleTest(project: Project): (folder: string, name: string, range: string) => boolean {
  const { root, manager, manifests, lockFiles, lock } = project;
  const file = join(root, lockFiles[0]);
  if (manager === 'yarn') {
    const text = readFileSync(file, 'utf8').replaceAll('@npm:', '@');
    return (_folder, name, range) => !text.includes(`${name}@${range}`);
  }
  if (manager === 'pnpm') {
    const { importers, overrides = {} }: PnpmLock = readYaml(file);
    return (folder, name, range) =>
      importers !== undefined &&
      !(name in overrides) &&
      !Object.values(importers[folder || '.'] ?? {}).some((section) => section[name]?.specifier === range);
  }
  return (folder, name, range) => {
    if (manager !== 'npm' || lock.packages?.[folder] === undefined) return false;
    const path = lockedPath(lock.packages, folder, name);
    if (path === undefined) return true;
    const { version } = lock.packages[path] ?? {};
    return (
      version !== undefined &&
      manifests.get('')?.overrides === undefined &&
      !semver.satisfies(version, range, { includePrerelease: true, loose: true })
    );
  };
}
