/**
 * Finds gcloud's SDK folder by resolving the real path of the `gcloud` on the PATH. If that is a wrapper script, it
 * runs `gcloud info` instead, which takes over a second.
 */
import { existsSync, realpathSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { sync as spawnSync } from 'cross-spawn';

/** Returns undefined if gcloud is not installed. */
export function sdkRoot(env: NodeJS.ProcessEnv): string | undefined {
  const configuredRoot = env['CLOUDSDK_ROOT_DIR'];
  if (configuredRoot !== undefined && configuredRoot !== '') return configuredRoot;
  const gcloudPath = (env['PATH'] ?? '')
    .split(delimiter)
    .map((folder) => join(folder, process.platform === 'win32' ? 'gcloud.cmd' : 'gcloud'))
    .find((file) => existsSync(file));
  if (gcloudPath === undefined) return undefined;
  const inferredRoot = dirname(dirname(realpathSync(gcloudPath)));
  return existsSync(join(inferredRoot, 'platform')) ? inferredRoot : queryGcloudSdkRoot(gcloudPath, env);
}

function queryGcloudSdkRoot(gcloudPath: string, env: NodeJS.ProcessEnv): string | undefined {
  const { status, stdout } = spawnSync(gcloudPath, ['info', '--format=value(installation.sdk_root)'], {
    env,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'ignore'],
    timeout: 30_000,
  });
  return status === 0 && stdout.trim() !== '' ? stdout.trim() : undefined;
}
