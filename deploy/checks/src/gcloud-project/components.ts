/** The gcloud components that `deploy/gcloud.sh` calls. A fresh installation has none of them. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';

export const COMPONENTS = ['alpha', 'beta'];

export async function assertComponentsInstalled(environment: NodeJS.ProcessEnv): Promise<void> {
  const env = { PATH: process.env['PATH'], ...environment };
  const { stdout } = await promisify(execFile)('gcloud', ['version'], { env });
  const missing = COMPONENTS.filter((name) => !stdout.includes(`\n${name} `)).join(' ');
  assert.ok(missing === '', `gcloud lacks components. Run: gcloud components install ${missing}`);
}
