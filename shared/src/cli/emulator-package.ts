/** Loads `dev`, `deploy` and `package` from the emulator package, so that a production install does not contain them. */
// oxlint-disable-next-line no-restricted-imports -- finds an installed package
import { existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { textOf } from '../core/errors.ts';
import { CommandError } from './usage.ts';

const EMULATOR = 'pubsub-guarantees-emulator';
const LIBRARY_FOLDER = join(import.meta.dirname, '../..');
const ENTRY = import.meta.filename.endsWith('.ts') ? 'src/commands/index.ts' : 'dist/commands/index.js';

type Manifest = Readonly<{ name?: string; version?: string }>;

function readManifest(folder: string): Manifest {
  const path = join(folder, 'package.json');
  return existsSync(path) ? (JSON.parse(readFileSync(path, 'utf8')) as Manifest) : {};
}

/**
 * Returns the folder of the emulator package. In a clone or a git install it is beside the library's folder. Otherwise
 * it is a dependency of the project, which is found from `cwd` or from the library.
 */
export function findEmulatorPackage(library: string, cwd: string): string {
  const { version } = readManifest(library);
  const installed = [cwd, library]
    .flatMap((from) => createRequire(join(from, 'package.json')).resolve.paths(EMULATOR) ?? [])
    .map((modules) => join(modules, EMULATOR));
  const folder = [join(library, '../emulator'), ...installed].find(
    (candidate) => readManifest(candidate).name === EMULATOR,
  );
  const advice =
    'Install the tarball that was packed with the library:\n' +
    `  npm install --save-dev ./${EMULATOR}-${version}.tgz`;
  if (folder === undefined)
    throw new CommandError(`This command needs the package ${EMULATOR}, which is not installed. ${advice}`);
  const installedVersion = readManifest(folder).version;
  if (installedVersion !== version)
    throw new CommandError(
      `${EMULATOR} is at version ${installedVersion}, but the library is at ${version}. ${advice}`,
    );
  if (!existsSync(join(folder, ENTRY)))
    throw new CommandError(`The installed ${EMULATOR} is an older build without this command. ${advice}`);
  return folder;
}

/** Returns the command's exit code. */
export async function callEmulatorPackage<Name extends string>(name: Name, options: object): Promise<number> {
  const entry = pathToFileURL(join(findEmulatorPackage(LIBRARY_FOLDER, process.cwd()), ENTRY));
  const commands = (await import(entry.href)) as Record<Name, (options: object) => Promise<number>>;
  try {
    return await commands[name](options);
  } catch (cause) {
    throw new CommandError(cause instanceof Error ? cause.message : textOf(cause), { cause });
  }
}
