/**
 * `npm run package`: the three deployables under `build/`, each as a folder and as a zip, with a list of what it is made of beside it. The same sources give the same
 * hash, so that it can stand in an object's name and an unchanged deployable is not deployed again.
 *
 * `--sagas FILE` packs the definitions of FILE into the functions, as `sagas.js`, for the function `saga`. `--postgres` packs the
 * client of Postgres, for `DEDUP_STORE=postgres` and for the desk's `DATABASE_URL`; `--mongodb` packs that of MongoDB for the latter.
 */
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describeZip } from '../../emulator/src/project/package/artifacts.ts';
import type { Files } from '../../emulator/src/project/package/files.ts';
import { DEFINITIONS_FILE, packDefinitions } from '../../emulator/src/project/package/saga-definitions.ts';
import { DEPLOYABLES, DESK } from './deployables.ts';
import { deployedFiles, writePackage } from './package.ts';

const root = fileURLToPath(new URL('../..', import.meta.url)).replace(/\/$/, '');
const all = process.argv.slice(2);
const chosen = all.filter((word) => ['--postgres', '--mongodb'].includes(word));
const given = all.filter((word) => !chosen.includes(word));
const [option, file, ...rest] = given.flatMap((word) => word.split(/(?<=^--sagas)=/));

if (given.length > 0 && (option !== '--sagas' || file === undefined || rest.length > 0)) {
  const accepted =
    'no arguments, --postgres, --mongodb, or --sagas FILE with a file whose default export is the list of sagas';
  console.error(`error: ${JSON.stringify(given.join(' '))}; accepted: ${accepted}`);
  process.exit(2);
}

/** npm runs a script in the root; a path is meant from where npm was called. */
async function definitions(path: string): Promise<Files> {
  const whole = resolve(process.env['INIT_CWD'] ?? '.', path);
  try {
    return new Map([[DEFINITIONS_FILE, await packDefinitions(whole, { forZip: true })]]);
  } catch (error) {
    console.error(`error: --sagas ${path}: ${error instanceof Error ? error.message : String(error)}`);
    return process.exit(1);
  }
}

// Before anything is written: a mistake in them leaves the packages of before.
const sagas = file === undefined ? new Map<string, Uint8Array>() : await definitions(file);
for (const deployable of [...DEPLOYABLES, DESK]) {
  const own = await deployedFiles(root, deployable, chosen);
  const files = deployable.name === 'functions' ? new Map([...own, ...sagas]) : own;
  console.log(describeZip(await writePackage(files, deployable.name, `${root}/build`)));
}
