/**
 * Checks the prerequisites before anything is created, because even a deleted project counts against the user's quota
 * for 30 days.
 */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { checkConfig } from '../../../deploy/src/config/index.ts';
import { checkRegion } from '../../../deploy/src/deploy/regions.ts';
import type { Deployment } from './deployment.ts';
import { ApiError, type Google } from './google.ts';

export async function checkPrerequisites(
  google: Google,
  { config, route, environment }: Deployment,
  billingAccount: string,
): Promise<void> {
  await checkRegion(config).catch((error: Error) => {
    // Keeps only the first line, because the rest is advice for an existing project.
    throw new Error(`--region: ${error.message.split('\n')[0]?.replace(/^.*?this file/, 'the run')}`);
  });
  await (route === 'gcloud' ? checkGcloud(environment) : checkTerraform());
  await checkConfig(config);
  await checkBillingAccount(google, billingAccount);
}

async function checkTerraform(): Promise<void> {
  const env = { ...process.env, CHECKPOINT_DISABLE: '1' };
  const { stdout } = await promisify(execFile)('terraform', ['version'], { env }).catch(() => ({
    stdout: '',
  }));
  const [, major = 0, minor = 0] = /v(\d+)\.(\d+)/.exec(stdout)?.map(Number) ?? [];
  if (major > 1 || (major === 1 && minor >= 9)) return;
  throw new Error('Install Terraform 1.9 or later: https://developer.hashicorp.com/terraform/install');
}

/** deploy/gcloud.sh checks its tools too, but only after the project exists. */
async function checkGcloud(env: NodeJS.ProcessEnv): Promise<void> {
  const read = async (advice: string, program: string, ...args: readonly string[]): Promise<string> =>
    promisify(execFile)(program, args, { env, timeout: 120_000 }).then(
      ({ stdout }) => stdout.trim(),
      ({ stderr = '' }: Readonly<{ stderr?: string }>) =>
        Promise.reject(new Error(`${advice}\n${stderr}`.trim())),
    );
  const hasTools = '((BASH_VERSINFO[0] * 100 + BASH_VERSINFO[1] >= 404)) && type curl sha256sum';
  await read('Install bash 4.4 or later, curl and sha256sum.', 'bash', '-c', hasTools);
  const version = await read(
    'Install gcloud: https://cloud.google.com/sdk/docs/install',
    'gcloud',
    'version',
  );
  if (!/^alpha /m.test(version) || !/^beta /m.test(version))
    throw new Error('gcloud lacks a component. Run: gcloud components install alpha beta');
  for (const name of [
    'billing/quota_project',
    'auth/impersonate_service_account',
    'auth/access_token_file',
  ]) {
    const format = `--format=value(${name.replace('/', '.')})`;
    if (await read("Cannot read gcloud's settings.", 'gcloud', 'config', 'list', format))
      throw new Error(
        `gcloud must use only your login and the new project. Run: gcloud config unset ${name}`,
      );
  }
  await read('gcloud has no valid login. Run: gcloud auth login', 'gcloud', 'auth', 'print-access-token');
}

async function checkBillingAccount(google: Google, id: string): Promise<void> {
  const advice = 'List your accounts with: gcloud billing accounts list';
  try {
    const { open } = await google.call<{ open?: boolean }>('GET', `cloudbilling/v1/billingAccounts/${id}`);
    if (open !== true) throw new Error(`The billing account ${id} is closed. ${advice}`);
  } catch (cause) {
    if (!(cause instanceof ApiError)) throw cause;
    // Some logins cannot use the Billing API without a project. A wrong account is then detected when it is linked.
    if (cause.reason === 'SERVICE_DISABLED') return;
    throw new Error(`Cannot read the billing account ${id}. ${advice}\n${cause.message}`, { cause });
  }
}
