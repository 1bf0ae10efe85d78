/**
 * Finds gcloud's SDK folder. It follows the `gcloud` on the PATH first. Running gcloud takes over a second, so that is
 * only the fallback for wrapper scripts.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, realpathSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';

/** Returns undefined if gcloud is not installed. */
export function sdkRoot(env: NodeJS.ProcessEnv): string | undefined {
  const configuredRoot = env['CLOUDSDK_ROOT_DIR'];
  if (configuredRoot !== undefined && configuredRoot !== '') return configuredRoot;
  const gcloud = (env['PATH'] ?? '')
    .split(delimiter)
    .map((folder) => join(folder, process.platform === 'win32' ? 'gcloud.cmd' : 'gcloud'))
    .find((file) => existsSync(file));
  if (gcloud === undefined) return undefined;
  const root = dirname(dirname(realpathSync(gcloud)));
  return existsSync(join(root, 'platform')) ? root : queryGcloudSdkRoot(gcloud, env);
}

function queryGcloudSdkRoot(gcloud: string, env: NodeJS.ProcessEnv): string | undefined {
  const { status, stdout } = spawnSync(gcloud, ['info', '--format=value(installation.sdk_root)'], {
    env,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'ignore'],
    timeout: 30_000,
    // Windows can only run a .cmd file through a shell.
    shell: process.platform === 'win32',
  });
  return status === 0 && stdout.trim() !== '' ? stdout.trim() : undefined;
}
