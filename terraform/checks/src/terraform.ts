/**
 * Runs Terraform with Google's real provider against the loopback stand-in for Google's APIs. Everything happens in a
 * copy of the `terraform` folder, so that nothing is left behind and a test can change a file of its own copy.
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

export const TERRAFORM_FOLDER = fileURLToPath(new URL('../../', import.meta.url));

export type Run = Readonly<{ code: number; output: string }>;

export type Terraform = Readonly<{
  /** The copy: `modules` and `examples`, and `build` with two empty packages beside them. */
  folder: string;
  /** The project that this copy deploys to. */
  apis: GoogleApis;
  run: (directory: string, ...args: readonly string[]) => Promise<Run>;
  /** Rejects if a run tried to reach a host other than the stand-in. */
  close: () => Promise<void>;
}>;

/** Returns undefined if `needsProvider` skips the tests. The caller closes it. */
export async function terraform(options: Options = {}): Promise<Terraform | undefined> {
  if (needsProvider.skip) return undefined;
  const root = await mkdtemp(join(tmpdir(), 'terraform-checks-'));
  const folder = join(root, 'terraform');
  await copySources(folder);
  await mkdir(join(root, 'build'));
  for (const name of ['functions', 'republisher']) await writeFile(join(root, 'build', `${name}.zip`), '');
  // The modules wait for grants with `sleep`. This one returns at once, and Terraform's output shows the call.
  await mkdir(join(root, 'bin'));
  await writeFile(join(root, 'bin/sleep'), '#!/bin/sh\n', { mode: 0o755 });
  const apis = await googleApis(undefined, options);
  const env = {
    ...apis.environment,
    PATH: `${join(root, 'bin')}${delimiter}${process.env['PATH'] ?? ''}`,
    TF_IN_AUTOMATION: '1',
    // The provider waits for seconds after many changes, so an apply is mostly idle.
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

/** Without what a user's own `init` and `apply` have left in an example. */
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
