/** Writes the programs that a test of the deployed branch starts. */
import { mkdir, mkdtempDisposable, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { DEPLOYABLES, PROXY } from '../deployables.ts';
import { deployedFiles, writePackage } from '../package.ts';

const ROOT = join(import.meta.dirname, '../../..');

/** A user's service. A worker pool has no server, but the test waits until the port is open. */
const SERVICE = `import { createServer } from 'node:http';
import { guarantees } from 'pubsub-guarantees/app';

guarantees().subscribe(process.env.SUBSCRIBER, ({ data }) => console.log('handled', data.toString().trim(), data.length, Date.now()));
if (process.env.CLOUD_RUN_WORKER_POOL) createServer((_, response) => response.end()).listen(process.env.PORT);
`;

/** Writes `functions`, `republisher`, `proxy` and `service` into a folder that resolves the checkout's dependencies. */
export async function writePackages(): Promise<Readonly<{ path: string; remove(): Promise<void> }>> {
  await mkdir(join(ROOT, 'build'), { recursive: true });
  const folder = await mkdtempDisposable(join(ROOT, 'build/deployed-'));
  for (const deployable of [...DEPLOYABLES, PROXY])
    await writePackage(await deployedFiles(ROOT, deployable), deployable.name, folder.path);
  await mkdir(join(folder.path, 'service'));
  await writeFile(join(folder.path, 'service/index.js'), SERVICE);
  return folder;
}
