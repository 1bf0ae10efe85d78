/** Finds the folder to upload, its package manager and its packages. */
import { existsSync, globSync, readFileSync, realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { parseDocument } from 'yaml';
import { type Manifest, type NpmLock, readJson } from './dependencies.ts';
import { pathInside } from './project-files.ts';

/** The package manager of each lock file. Google's build uses the first file that exists. */
const MANAGERS = {
  'yarn.lock': 'yarn',
  'pnpm-lock.yaml': 'pnpm',
  'bun.lock': 'bun',
  'npm-shrinkwrap.json': 'npm',
  'package-lock.json': 'npm',
} as const;

type LockFile = keyof typeof MANAGERS;

export type Project = Readonly<{
  /** The real, absolute path of the lock file's folder. */
  root: string;
  /** The archive path of the config file's folder. It is empty for the root. */
  folder: string;
  manager: (typeof MANAGERS)[LockFile];
  /** The build uses the first. */
  lockFiles: readonly [LockFile, ...LockFile[]];
  npmLockFile: string | undefined;
  lock: NpmLock;
  /** The `package.json` of the root and of each workspace package, by its folder's archive path. */
  manifests: ReadonlyMap<string, Manifest>;
}>;

/** Requires a lock file, or the build would install untested versions, or a public package with a workspace's name. */
export function findProject(configPath: string): Project {
  const start = realpathSync(dirname(configPath));
  for (let root = start; ; root = dirname(root)) {
    const has = (name: string): boolean => existsSync(join(root, name));
    const [lockFile, ...others] = (Object.keys(MANAGERS) as LockFile[]).filter(has);
    if (lockFile !== undefined && has('package.json')) {
      const [folder, manager] = [pathInside(root, start) ?? '', MANAGERS[lockFile]];
      const manifests = readManifests(root, manager);
      if (!manifests.has(folder)) break;
      const lockFiles = [lockFile, ...others] as const;
      const npmLockFile = lockFiles.find((name) => MANAGERS[name] === 'npm');
      const lock = npmLockFile === undefined ? {} : readJson(join(root, npmLockFile));
      return { root, folder, manager, lockFiles, npmLockFile, lock, manifests };
    }
    if (has('.git') || dirname(root) === root) break;
  }
  throw new Error(
    `${start} has no ${existsSync(join(start, 'package.json')) ? 'lock file' : 'package.json'}, so the services cannot be built. Run npm install there. In a monorepo, put the config file in the root or in a package that the workspace lists. Or build your own image and set \`image\`.`,
  );
}

/** Tolerates a missing file and syntax errors, which are for the package manager to judge. */
export const readYaml = (file: string): object =>
  (existsSync(file) && (parseDocument(readFileSync(file, 'utf8')).toJS() as object | null)) || {};

function readManifests(root: string, manager: Project['manager']): Project['manifests'] {
  const manifest: Manifest = readJson(join(root, 'package.json'));
  const declared: Manifest['workspaces'] =
    manager === 'pnpm' ? readYaml(join(root, 'pnpm-workspace.yaml')) : manifest.workspaces;
  const patterns = (Array.isArray(declared) ? declared : declared?.packages) ?? [];
  const find = (pattern: string): string[] =>
    globSync(`${pattern}/package.json`, {
      cwd: root,
      exclude: (path) => path.endsWith('node_modules'),
    }).flatMap((file) => pathInside(root, join(root, dirname(file))) ?? []);
  const excluded = patterns.filter((each) => each.startsWith('!')).flatMap((each) => find(each.slice(1)));
  const folders = patterns.flatMap(find).filter((folder) => !excluded.includes(folder));
  return new Map(
    ['', ...folders.toSorted()].map((folder) => [folder, readJson(join(root, folder, 'package.json'))]),
  );
}
