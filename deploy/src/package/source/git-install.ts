/** Replaces a toolkit that was installed from git with a tarball, because Google's build has no access to the repository. */
import { createHash } from 'node:crypto';
import { existsSync, realpathSync } from 'node:fs';
import { join, posix } from 'node:path';
import { encodeJson } from '../files.ts';
import { allDependencies, type Manifest, type NpmLock, readJson } from './dependencies.ts';
import { readProjectFiles } from './project-files.ts';
import type { Project } from './project.ts';
import { createTarball } from './tarball.ts';

export const TOOLKIT = 'pubsub-guarantees';
export const TOOLKIT_TARBALL = 'pubsub-guarantees-installed.tgz';
const INSTALLED_PATH = `node_modules/${TOOLKIT}`;
const SPECIFIER = `file:${TOOLKIT_TARBALL}`;

/** A git URL, or a shorthand such as `github:owner/name` or `owner/name`. */
const GIT_SPECIFIER = /^(git[+:@]|(github|gitlab|bitbucket):|\w[\w.-]*\/[\w.-]+(#|$))|\.git(#|$)/;

type Replacement = Pick<Project, 'manifests' | 'lock'> & Readonly<{ tarball: Uint8Array }>;

/** Returns undefined if the toolkit was not installed from git. It changes no file in the project. */
export async function replaceGitInstall({
  root,
  folder,
  manifests,
  lock: { packages = {}, ...lock },
}: Project): Promise<Replacement | undefined> {
  const manifest = manifests.get(folder) ?? {};
  const locked = packages[INSTALLED_PATH];
  if (!GIT_SPECIFIER.test(locked?.resolved ?? allDependencies(manifest)[TOOLKIT] ?? '')) return undefined;
  if (locked === undefined) {
    throw new Error(
      `${TOOLKIT} is installed from git, which only works in a deployment with npm's package-lock.json. With pnpm or Yarn, install the toolkit's two tarballs instead, as docs/start/install.md describes.`,
    );
  }
  // npm records what it has installed in this file.
  const record = join(root, 'node_modules/.package-lock.json');
  const installed = existsSync(record) ? (readJson(record) as NpmLock).packages?.[INSTALLED_PATH] : undefined;
  if (installed?.resolved !== locked.resolved) {
    throw new Error(`${INSTALLED_PATH} is not the version in the lock file. Run: npm ci --allow-git=root`);
  }
  const tarball = await packInstalledCopy(realpathSync(join(root, INSTALLED_PATH)));
  const integrity = `sha512-${createHash('sha512').update(tarball).digest('base64')}`;
  const newLock = {
    ...lock,
    // Version 2 repeats every package under `dependencies`.
    lockfileVersion: 3,
    dependencies: undefined,
    packages: {
      ...packages,
      ...Object.fromEntries(
        [...manifests.keys()].map((path) => [path, withTarball(path, packages[path] ?? {})]),
      ),
      [INSTALLED_PATH]: { ...locked, workspaces: undefined, resolved: SPECIFIER, integrity },
    },
  };
  return {
    manifests: new Map([...manifests].map(([path, each]) => [path, withTarball(path, each)])),
    lock: newLock,
    tarball,
  };
}

function withTarball(folder: string, manifest: Manifest): Manifest {
  const specifier = `file:${posix.relative(`/${folder}`, `/${TOOLKIT_TARBALL}`)}`;
  const sections = (['dependencies', 'devDependencies', 'optionalDependencies'] as const)
    .filter((section) => manifest[section]?.[TOOLKIT] !== undefined)
    .map((section) => [section, { ...manifest[section], [TOOLKIT]: specifier }] as const);
  return { ...manifest, ...Object.fromEntries(sections) };
}

async function packInstalledCopy(folder: string): Promise<Uint8Array> {
  const { entries } = readProjectFiles(folder, { always: ['.'] });
  // The installed copy is already built, and lacks the sources that its scripts and workspaces need.
  const unused = { scripts: undefined, workspaces: undefined, devDependencies: undefined };
  entries.set('package.json', {
    content: encodeJson({ ...readJson(join(folder, 'package.json')), ...unused }),
  });
  return createTarball(new Map([...entries].map(([path, entry]) => [`package/${path}`, entry])));
}
