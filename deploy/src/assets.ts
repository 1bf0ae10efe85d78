/**
 * Locates the files that the deployer and the emulator run or copy but do not import. In a repository checkout, they are
 * source files. In an installed package, they are in `dist/bundled`, which packaging/src/npm/bundled.ts writes.
 */
import { existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { brotliDecompressSync } from 'node:zlib';

// The build puts this module into a chunk in `emulator/dist`, which is as deep in the repository as `deploy/src`.
const REPOSITORY_ROOT = resolve(fileURLToPath(new URL('../../', import.meta.url)));
const BUNDLED_DIR = fileURLToPath(new URL('bundled/', import.meta.url));
const PACKAGING_SCRIPT = join(REPOSITORY_ROOT, 'packaging/src/package.ts');
const IS_SOURCE_CHECKOUT = existsSync(PACKAGING_SCRIPT);
const LIBRARY_COMMAND = 'bin/pubsub-guarantees.js';

/** The source of each program, relative to the repository. */
export const PROGRAM_SOURCES = {
  /** Serves several functions in one process. */
  functionHost: 'functions/src/host.ts',
  /** Serves one function. functions-framework loads it: see `functionsFrameworkPath`. */
  singleFunction: 'functions/src/main.ts',
  republisher: 'appengine/src/main.ts',
  /** Runs a service with `url`. */
  proxy: 'functions/src/proxy.ts',
  /** A module that exports `checkFunction`. */
  configCheck: 'functions/src/config-check.ts',
  /** A module that exports `localDesk`. */
  desk: 'desk/src/index.ts',
  /** A module whose default export is the list of example sagas. */
  exampleSagas: 'examples/src/sagas/definitions.ts',
  /** A module that exports `runStep`. `package` bundles it for the Terraform modules. */
  terraformStep: 'deploy/src/deploy/terraform/terraform-step.ts',
  /** Preloaded into each program of the local stack. */
  childPreload: 'emulator/src/stack/child-preload.ts',
  /** Preloaded into each service that `dev` runs. */
  servicePreload: 'emulator/src/commands/dev/service-preload.ts',
  /** Stops a local Postgres server if its parent dies. */
  postgresGuard: 'emulator/src/postgres/guard.ts',
} as const;

/** Files and folders that are copied unchanged, relative to the repository. */
export const COPIED_ASSETS = {
  terraformModules: 'terraform/modules',
  gcloudScript: 'deploy/gcloud.sh',
  /** The files that the script loads. */
  gcloudParts: 'deploy/gcloud',
  /** The config file that defines the functions and topics for `npm start`. */
  toolkitConfig: 'emulator/src/stack/toolkit/toolkit.yaml',
} as const;

/** The JSON Schema of pubsub-guarantees.yaml. It is in the root folder of the emulator's package, where editors find it. */
export const CONFIG_SCHEMA = join(
  IS_SOURCE_CHECKOUT ? join(REPOSITORY_ROOT, 'emulator') : dirname(import.meta.dirname),
  'pubsub-guarantees.schema.json',
);

/** The Node flags for running the programs in `PROGRAM_SOURCES`. */
export const PROGRAM_FLAGS: readonly string[] = IS_SOURCE_CHECKOUT ? ['--conditions=source'] : [];

/** The absolute path of a program. */
export const programPath = (name: keyof typeof PROGRAM_SOURCES): string =>
  IS_SOURCE_CHECKOUT
    ? join(REPOSITORY_ROOT, PROGRAM_SOURCES[name])
    : join(BUNDLED_DIR, 'programs', `${name}.js`);

/** The absolute path of a copied file or folder. */
export const assetPath = (name: keyof typeof COPIED_ASSETS): string =>
  join(IS_SOURCE_CHECKOUT ? REPOSITORY_ROOT : BUNDLED_DIR, COPIED_ASSETS[name]);

/** The path of functions-framework's command. Throws if that optional peer dependency is not installed. */
export function functionsFrameworkPath(): string {
  const name = '@google-cloud/functions-framework';
  return join(dirname(resolveOrExplain(name, '--isolate')), 'main.js');
}

/** The folder of the library package. Throws if it is not installed. */
export function libraryFolder(): string {
  // In a repository checkout or an install from git, the library's folder is next to the emulator's folder.
  const siblingFolder = join(REPOSITORY_ROOT, 'shared');
  if (existsSync(join(siblingFolder, LIBRARY_COMMAND))) return siblingFolder;
  return join(dirname(resolveOrExplain('pubsub-guarantees', 'This option')), '../..');
}

export const libraryCommand = (): string => join(libraryFolder(), LIBRARY_COMMAND);

export type DeployableName = 'functions' | 'republisher' | 'desk' | 'proxy';
type Deployables = Readonly<Record<DeployableName, Readonly<Record<string, string>>>>;

/**
 * The file that holds the prebuilt deployment packages for every combination of database flags. Brotli compression
 * stores their common parts once.
 */
export const PREBUILT_DEPLOYABLES = 'deployables.json.br';

/** Returns the files of each deployable. `flags` is a subset of `--postgres`, `--mongodb`, in that order. */
export async function loadDeployables(flags: readonly string[]): Promise<Deployables> {
  if (IS_SOURCE_CHECKOUT) {
    const { buildDeployables } = (await import(pathToFileURL(PACKAGING_SCRIPT).href)) as Readonly<{
      buildDeployables: (root: string, flags: readonly string[]) => Promise<Deployables>;
    }>;
    return await buildDeployables(REPOSITORY_ROOT, flags);
  }
  const json = brotliDecompressSync(readFileSync(join(BUNDLED_DIR, PREBUILT_DEPLOYABLES))).toString();
  const deployables = (JSON.parse(json) as Record<string, Deployables>)[flags.join(' ')];
  if (deployables === undefined) throw new Error(`This package has no deployables for "${flags.join(' ')}".`);
  return deployables;
}

function resolveOrExplain(name: string, feature: string): string {
  try {
    return createRequire(import.meta.url).resolve(name);
  } catch (cause) {
    throw new Error(`${feature} needs the package ${name}. Add it to your project.`, { cause });
  }
}
