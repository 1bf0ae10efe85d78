/**
 * `npm run package` writes the three deployables to `build/`, each as a folder, a zip and a bill of materials. The same
 * sources give the same hash, so an unchanged deployable is not redeployed.
 */
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describeZip } from '../../deploy/src/package/artifacts.ts';
import type { Files } from '../../deploy/src/package/files.ts';
import { DEFINITIONS_FILE, packDefinitions } from '../../deploy/src/package/saga-definitions.ts';
import { DEPLOYABLES, DESK } from './deployables.ts';
import { deployedFiles, writePackage } from './package.ts';

const HELP = `Usage: npm run package -- [--sagas FILE] [--postgres] [--mongodb]

Writes the functions, the republisher and Desk to build/.

  --sagas FILE   Add the file's saga definitions to the functions, as sagas.js.
  --postgres     Add the Postgres client, for DEDUP_STORE=postgres and Desk's DATABASE_URL.
  --mongodb      Add the MongoDB client for Desk.`;

const root = fileURLToPath(new URL('../..', import.meta.url)).replace(/\/$/, '');
const all = process.argv.slice(2);
if (all.includes('--help') || all.includes('-h')) {
  console.log(HELP);
  process.exit(0);
}
const chosen = all.filter((word) => ['--postgres', '--mongodb'].includes(word));
const given = all.filter((word) => !chosen.includes(word));
const [option, file, ...rest] = given.flatMap((word) => word.split(/(?<=^--sagas)=/));

if (given.length > 0 && (option !== '--sagas' || file === undefined || rest.length > 0)) {
  const accepted =
    'no arguments, --postgres, --mongodb, or --sagas FILE with a file whose default export is the list of sagas';
  console.error(`error: Invalid arguments ${JSON.stringify(given.join(' '))}. Expected: ${accepted}.`);
  process.exit(2);
}

/** npm runs scripts in the repository root, but paths are relative to the folder where the user ran npm. */
async function definitions(path: string): Promise<Files> {
  const whole = resolve(process.env['INIT_CWD'] ?? '.', path);
  try {
    return new Map([[DEFINITIONS_FILE, await packDefinitions(whole, { forZip: true })]]);
  } catch (error) {
    console.error(`error: --sagas ${path}: ${error instanceof Error ? error.message : String(error)}`);
    return process.exit(1);
  }
}

// Compile the sagas first, so that an error in them leaves the previous packages intact.
const sagas = file === undefined ? new Map<string, Uint8Array>() : await definitions(file);
for (const deployable of [...DEPLOYABLES, DESK]) {
  const own = await deployedFiles(root, deployable, chosen);
  const files = deployable.name === 'functions' ? new Map([...own, ...sagas]) : own;
  console.log(describeZip(await writePackage(files, deployable.name, `${root}/build`)));
}
