/**
 * Where the files are that this package runs or copies but does not import. A clone has them as sources in the other
 * workspaces. An installed package has them in `dist/bundled`, which packaging/src/npm/bundled.ts writes.
 */
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const REPOSITORY = fileURLToPath(new URL('../../', import.meta.url));
const BUNDLED = fileURLToPath(new URL('../dist/bundled/', import.meta.url));
const IS_CLONE = existsSync(join(REPOSITORY, 'packaging/src/deployables.ts'));

/** The source of each program, relative to the repository. */
export const PROGRAM_SOURCES = {
  /** Serves several functions in one process. */
  functionHost: 'functions/src/host.ts',
  /** Serves one function. functions-framework loads it: see `functionsFramework`. */
  singleFunction: 'functions/src/main.ts',
  republisher: 'appengine/src/main.ts',
  /** A module that exports `localDesk`. */
  desk: 'desk/src/index.ts',
  /** A module whose default export is the list of example sagas. */
  exampleSagas: 'examples/src/sagas/definitions.ts',
} as const;

/** Files and folders that are copied unchanged, relative to the repository. */
export const COPIED = {
  terraformModules: 'terraform/modules',
  deployScripts: 'deploy',
  /** The topology of `npm start`. */
  toolkitConfig: 'emulator/src/stack/toolkit.yaml',
} as const;

/** Node needs these flags to run a program. */
export const PROGRAM_FLAGS: readonly string[] = IS_CLONE ? ['--conditions=source'] : [];

/** The absolute path of a program. */
export const programPath = (name: keyof typeof PROGRAM_SOURCES): string =>
  IS_CLONE ? join(REPOSITORY, PROGRAM_SOURCES[name]) : join(BUNDLED, 'programs', `${name}.js`);

/** The absolute path of a copied file or folder. */
export const assetPath = (name: keyof typeof COPIED): string =>
  join(IS_CLONE ? REPOSITORY : BUNDLED, COPIED[name]);

/** The path of functions-framework's command. Throws if that optional peer dependency is not installed. */
export function functionsFramework(): string {
  const name = '@google-cloud/functions-framework';
  return join(dirname(resolveOrExplain(name, '--isolate')), 'main.js');
}

/** The path of the library's command. Throws if the library is not installed. */
export function libraryCommand(): string {
  const command = 'bin/pubsub-guarantees.js';
  // A clone and a git install have both packages side by side.
  const sibling = join(REPOSITORY, 'shared', command);
  if (existsSync(sibling)) return sibling;
  return join(dirname(resolveOrExplain('pubsub-guarantees', 'Postgres')), '../..', command);
}

function resolveOrExplain(name: string, feature: string): string {
  try {
    return createRequire(import.meta.url).resolve(name);
  } catch (cause) {
    throw new Error(`${feature} needs the package ${name}. Add it to your project.`, { cause });
  }
}
