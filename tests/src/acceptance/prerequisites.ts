/**
 * Checks the prerequisites before anything is created, because even a deleted project counts against the user's quota
 * for 30 days.
 */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { checkConfig } from '../../../emulator/src/config-loader/index.ts';
import { checkRegion } from '../../../emulator/src/commands/deploy/regions.ts';
import type { Deployment } from './deployment.ts';
import { ApiError, type Google } from './google.ts';

export async function checkPrerequisites(
  google: Google,
  { config }: Deployment,
  billingAccount: string,
): Promise<void> {
  await checkRegion(config).catch((error: Error) => {
    // Keeps only the first line, because the rest is advice for an existing project.
    throw new Error(`--region: ${error.message.split('\n')[0]?.replace(/^.*?this file/, 'the run')}`);
  });
  await checkTerraform();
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
