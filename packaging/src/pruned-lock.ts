/**
 * Extracts from a lock file the entries that a set of packages needs. Versions are copied, never resolved again, so
 * every version is a tested one. Registry URLs are removed. Throws if the lock file lacks a package.
 *
 * Packages keep their paths under node_modules, so each still resolves the same dependencies.
 */
import { lockedPath } from '../../deploy/src/package/locked-path.ts';

export type Entry = Readonly<{
  version?: string;
  link?: boolean;
  dependencies?: Readonly<Record<string, string>>;
  optionalDependencies?: Readonly<Record<string, string>>;
  peerDependencies?: Readonly<Record<string, string>>;
  peerDependenciesMeta?: Readonly<Record<string, Readonly<{ optional?: boolean }>>>;
}>;

export type Lock = Readonly<{ lockfileVersion: number; packages: Readonly<Record<string, Entry>> }>;

/** The generated package's own entry in the lock file. */
export type Root = Readonly<{ name: string; version: string }> & Readonly<Record<string, unknown>>;

type PrunedLock = Root &
  Readonly<{ lockfileVersion: 3; requires: true; packages: Readonly<Record<string, object>> }>;

/** Fields to drop. They record why a package is in the original lock file and where it was downloaded from. */
const NOT_TAKEN: ReadonlySet<string> = new Set(['dev', 'devOptional', 'optional', 'peer', 'resolved']);

/** Returns the locked version of a top-level package. */
export function lockedVersion(lock: Lock, name: string): string {
  const entry = lock.packages[`node_modules/${name}`];
  if (entry?.version === undefined || entry.link === true) {
    throw new Error(`the lock file has no package ${name} at its top`);
  }
  return entry.version;
}

/** Returns a lock file for `root` with its direct and transitive dependencies. */
export function prunedLock(
  lock: Lock,
  root: Root,
  dependencies: Readonly<Record<string, string>>,
): PrunedLock {
  if (lock.lockfileVersion !== 3)
    throw new Error(`The lock file has version ${lock.lockfileVersion}. Expected: 3.`);
  const own: Entry = { dependencies };
  const needed = reach(lock, own, false);
  const everything = reach(lock, own, true);
  const packages: Record<string, object> = { '': { ...root, dependencies } };
  for (const path of [...everything].toSorted()) {
    const kept = Object.entries(lock.packages[path] ?? {}).filter(([key]) => !NOT_TAKEN.has(key));
    packages[path] = { ...Object.fromEntries(kept), ...(!needed.has(path) && { optional: true }) };
  }
  return { name: root.name, version: root.version, lockfileVersion: 3, requires: true, packages };
}

/** Returns the paths of all packages that `root` depends on, directly or indirectly. */
function reach(lock: Lock, root: Entry, optionalToo: boolean): ReadonlySet<string> {
  const reached = new Set<string>();
  const waiting: [string, Entry][] = [['', root]];
  for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) {
    const [from, entry] = next;
    for (const { name, isOptional } of wants(entry)) {
      if (isOptional && !optionalToo) continue;
      const path = lockedPath(lock.packages, from, name);
      if (path === undefined) {
        if (isOptional) continue;
        throw new Error(
          `the lock file has no ${name}, which ${from === '' ? 'is imported' : `${from} needs`}`,
        );
      }
      const found = lock.packages[path];
      if (found === undefined || found.link === true) {
        throw new Error(`${name} is a link in the lock file and cannot be installed elsewhere`);
      }
      if (reached.has(path)) continue;
      reached.add(path);
      waiting.push([path, found]);
    }
  }
  return reached;
}

function wants(entry: Entry): readonly Readonly<{ name: string; isOptional: boolean }>[] {
  const {
    dependencies = {},
    optionalDependencies = {},
    peerDependencies = {},
    peerDependenciesMeta = {},
  } = entry;
  const peers = Object.keys(peerDependencies).filter((name) => peerDependenciesMeta[name]?.optional !== true);
  return [
    ...[...Object.keys(dependencies), ...peers].map((name) => ({
      name,
      isOptional: name in optionalDependencies,
    })),
    ...Object.keys(optionalDependencies).map((name) => ({ name, isOptional: true })),
  ];
}
