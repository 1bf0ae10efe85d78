/**
 * Finds the jars of Google's emulators. It checks firebase-tools' environment variables, firebase-tools' cache and
 * gcloud's SDK folder, in that order. A variable with an invalid path is an error.
 */
import { readdirSync, realpathSync, statSync } from 'node:fs';
import { homedir } from 'node:os';
import { basename, dirname, join } from 'node:path';

export type OfficialService = 'pubsub' | 'firestore';

type JarSpec = Readonly<{
  /**
   * The environment variable that firebase-tools reads. It names a launcher script for Pub/Sub and a jar for Firestore.
   */
  variable: string;
  name: RegExp;
  /** The jar's folder, relative to the SDK's `platform` folder. */
  sdkFolder: string;
}>;

const JAR_SPECS: Readonly<Record<OfficialService, JarSpec>> = {
  pubsub: {
    variable: 'PUBSUB_EMULATOR_BINARY_PATH',
    name: /^cloud-pubsub-emulator-.*\.jar$/,
    sdkFolder: 'pubsub-emulator/lib',
  },
  firestore: {
    variable: 'FIRESTORE_EMULATOR_BINARY_PATH',
    name: /^cloud-firestore-emulator.*\.jar$/,
    sdkFolder: 'cloud-firestore-emulator',
  },
};

/**
 * The result of `findJar`: the jar's path, or an error message about an invalid variable. It is empty if the jar is not
 * installed.
 */
export type JarSearch = Readonly<{ path: string } | { wrong: string } | { path?: never }>;

/** Calls `sdkRoot` only if neither the variable nor the firebase-tools cache provides the jar. */
export function findJar(
  service: OfficialService,
  env: NodeJS.ProcessEnv,
  sdkRoot: () => string | undefined,
): JarSearch {
  const { variable, name, sdkFolder } = JAR_SPECS[service];
  const configuredPath = env[variable];
  if (configuredPath !== undefined && configuredPath !== '') {
    const path = resolveJar(configuredPath, name);
    return path === undefined
      ? { wrong: `${variable} does not point to the emulator's jar: ${configuredPath}` }
      : { path };
  }
  const cachedJar = findInFirebaseCache(env, name);
  if (cachedJar !== undefined) return { path: cachedJar };
  const sdkRootPath = sdkRoot();
  const installedJar =
    sdkRootPath === undefined ? undefined : newestJarIn(join(sdkRootPath, 'platform', sdkFolder), name);
  return installedJar === undefined ? {} : { path: installedJar };
}

/** Resolves a path to a jar or a launcher script. A script's jar is in the same folder or in `../lib`. */
function resolveJar(path: string, name: RegExp): string | undefined {
  let file: string;
  try {
    file = realpathSync(path);
  } catch {
    return undefined;
  }
  if (file.endsWith('.jar')) return statSync(file).isFile() ? file : undefined;
  return newestJarIn(dirname(file), name) ?? newestJarIn(join(dirname(file), '..', 'lib'), name);
}

/**
 * firebase-tools stores the Firestore jar directly in the cache folder, and the Pub/Sub jar in one subfolder per
 * version.
 */
function findInFirebaseCache(env: NodeJS.ProcessEnv, name: RegExp): string | undefined {
  const cacheFolder = env['FIREBASE_EMULATORS_PATH'] || join(homedir(), '.cache', 'firebase', 'emulators');
  const folders = listFolder(cacheFolder).filter((entry) => /^pubsub-emulator-[\d.]+$/.test(entry));
  const libFolders = folders.map((folder) => join(cacheFolder, folder, 'pubsub-emulator', 'lib'));
  return pickHighestVersion(
    [cacheFolder, ...libFolders].flatMap((folder) => listMatchingFiles(folder, name)),
  );
}

function newestJarIn(folder: string, name: RegExp): string | undefined {
  return pickHighestVersion(listMatchingFiles(folder, name));
}

function listMatchingFiles(folder: string, name: RegExp): readonly string[] {
  return listFolder(folder)
    .filter((entry) => name.test(entry))
    .map((entry) => join(folder, entry));
}

/** Returns the path with the highest version in its file name, compared numerically. */
function pickHighestVersion(paths: readonly string[]): string | undefined {
  return [...paths]
    .sort((left, right) => basename(left).localeCompare(basename(right), 'en', { numeric: true }))
    .at(-1);
}

function listFolder(folder: string): readonly string[] {
  try {
    return readdirSync(folder);
  } catch {
    return [];
  }
}
