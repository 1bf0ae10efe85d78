import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { encodeResolved, findDeploymentProblems, RESOLVED_FILE } from '../../src/package/resolved-config.ts';
import { loadConfig } from '../../src/config/index.ts';

/** Writes only the resolved.json of `package`, which takes much less time than its zips. */
export async function writeResolved(configFile: string, packages: string): Promise<void> {
  const config = loadConfig(configFile);
  await writeFile(
    join(packages, RESOLVED_FILE),
    encodeResolved(config, await findDeploymentProblems(config)),
  );
}
