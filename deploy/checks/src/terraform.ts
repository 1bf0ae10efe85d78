/**
 * Runs Terraform with Google's real provider against the fake Google APIs on loopback. It works in a temporary copy of
 * the `terraform` folder, so nothing is left behind and a test can edit files.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { cp, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { Options } from './google/cloud.ts';
import { type GoogleApis, googleApis, needsProvider } from './google/server.ts';

export const TERRAFORM_FOLDER = fileURLToPath(new URL('../../../terraform/', import.meta.url));

export type Run = Readonly<{ code: number; output: string }>;

export type Terraform = Readonly<{
  /**
   * The temporary copy of the `terraform` folder, with `modules` and `examples`. The sibling folder `build` has two
   * empty zip files.
   */
  folder: string;
  /** The fake Google APIs that Terraform deploys to. */
  apis: GoogleApis;
  run: (directory: string, ...args: readonly string[]) => Promise<Run>;
  /** Rejects if a run tried to reach a host other than the fake APIs. */
  close: () => Promise<void>;
}>;

/**
 * Creates a temporary Terraform environment, which the caller must close. Returns undefined if Terraform or the
 * provider is missing (see `needsProvider`). The project is `settled` by default, because only `deploy` retries an apply.
 */
export async function terraform(options: Options = {}): Promise<Terraform | undefined> {
  if (needsProvider.skip) return undefined;
  const root = await mkdtemp(join(tmpdir(), 'terraform-checks-'));
  const folder = join(root, 'terraform');
  await copySources(folder);
  await mkdir(join(root, 'build'));
  for (const name of ['functions.zip', 'republisher.zip', 'terraform-step.cjs'])
    await writeFile(join(root, 'build', name), '');
  // Stubs `sleep`, which the modules use to wait for IAM grants. Terraform's output still shows each call.
  await mkdir(join(root, 'bin'));
  await writeFile(join(root, 'bin/sleep'), '#!/bin/sh\n', { mode: 0o755 });
  const apis = await googleApis(undefined, { settled: true, ...options });
  const env = {
    ...apis.environment,
    PATH: `${join(root, 'bin')}${delimiter}${process.env['PATH'] ?? ''}`,
    TF_IN_AUTOMATION: '1',
    // Uses high parallelism, because the provider sleeps for seconds after many changes and an apply is mostly idle.
    TF_CLI_ARGS_apply: '-parallelism=100',
    GOMAXPROCS: '1',
  };
  return {
    folder,
    apis,
    run: async (directory, ...args) => runTerraform([`-chdir=${join(folder, directory)}`, ...args], env),
    close: async () => {
      await apis.close();
      await rm(root, { recursive: true, force: true });
      assert.deepEqual(apis.strays, []);
    },
  };
}

/** Copies the modules and examples, without the files that a user's `init` or `apply` has left there. */
async function copySources(folder: string): Promise<void> {
  for (const part of ['modules', 'examples']) {
    await cp(join(TERRAFORM_FOLDER, part), join(folder, part), {
      recursive: true,
      filter: (path) => !/\.(terraform|tfstate|tfvars)/.test(path),
    });
  }
}

async function runTerraform(args: readonly string[], env: NodeJS.ProcessEnv): Promise<Run> {
  try {
    const { stdout, stderr } = await promisify(execFile)('terraform', args, { env, maxBuffer: 1 << 27 });
    return { code: 0, output: stdout + stderr };
  } catch (error) {
    const { code, stdout = '', stderr = '' } = error as { code?: unknown; stdout?: string; stderr?: string };
    return { code: typeof code === 'number' ? code : 127, output: stdout + stderr || String(error) };
  }
}
