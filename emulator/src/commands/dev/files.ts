/**
 * The files that the `dev` command keeps in the project's work folder while it runs. They are deleted when the process
 * exits.
 */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { writeFileAtomically } from '../../stack/environment.ts';
import { envFileText } from './env-file.ts';

export type DevFiles = Readonly<{
  envFile: string;
  /** Environment variables that stop Google's clients from using the user's real credentials. */
  withoutCredentials: Readonly<Record<string, string>>;
  /** Writes dev.env for `node --env-file` and for a shell. Only its owner can read a private file. */
  writeEnvironment(environment: Readonly<Record<string, string>>, isPrivate: boolean): void;
}>;

/** Throws if another `dev` is running in this folder. Replaces the files of a `dev` that was killed. */
export function lockAndCreateDevFiles(folder: string): DevFiles {
  const lockFile = join(folder, 'dev.pid');
  const envFile = join(folder, 'dev.env');
  const credentialsFile = join(folder, 'no-credentials.json');
  acquireLock(lockFile);
  process.once('exit', () => {
    for (const file of [envFile, credentialsFile, lockFile]) rmSync(file, { force: true });
  });
  rmSync(envFile, { force: true });
  return {
    envFile,
    withoutCredentials: disableCredentials(credentialsFile),
    writeEnvironment: (environment, isPrivate) =>
      writeFileAtomically(envFile, envFileText(environment), isPrivate ? 0o600 : undefined),
  };
}

function acquireLock(file: string): void {
  if (createExclusively(file)) return;
  const ownerPid = Number(readFileSync(file, 'utf8'));
  if (!isRunning(ownerPid)) {
    rmSync(file, { force: true });
    if (createExclusively(file)) return;
  }
  throw new Error(
    `"dev" is already running in this folder (process ${ownerPid}). Stop it first. If that process is not "dev", delete ${file}.`,
  );
}

function createExclusively(file: string): boolean {
  try {
    writeFileSync(file, String(process.pid), { flag: 'wx' });
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false;
    throw error;
  }
}

function isRunning(pid: number): boolean {
  // A lock with this process's own ID is stale, because in a container each run can get the same process ID.
  if (!Number.isInteger(pid) || pid <= 0 || pid === process.pid) return false;
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}

/** Writes unusable credentials to `file`, and returns the variables that make Google's clients load them. */
export function disableCredentials(file: string): Readonly<Record<string, string>> {
  writeFileAtomically(file, JSON.stringify(unusableCredentials(dirname(file))));
  return { GOOGLE_APPLICATION_CREDENTIALS: file };
}

/**
 * Returns fake credentials that cannot produce an access token. The `dev` command sets GOOGLE_CLOUD_PROJECT to a real
 * project's ID, so a client without an emulator (Cloud Storage, for example) could reach that project with the user's
 * login. With these credentials, such a client fails before it sends anything, and its error names the missing token
 * file. Clients of the emulators also load the credentials, but never request a token.
 */
const unusableCredentials = (folder: string): object => ({
  type: 'external_account',
  audience: '//iam.googleapis.com/projects/0/locations/global/workloadIdentityPools/none/providers/none',
  subject_token_type: 'urn:ietf:params:oauth:token-type:jwt',
  token_url: 'https://disabled.invalid/token',
  credential_source: { file: join(folder, 'google-credentials-are-disabled-by-pubsub-guarantees-dev') },
});
