/**
 * Running Terraform, where it is there. Everything happens in a copy of the `terraform` folder, so that nothing is left
 * behind and a test can change a file of its own copy.
 */
import { execFile } from 'node:child_process';
import { cp, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { loadSchema } from './schema.ts';
import { type Outputs, startStandIn } from './stand-in/provider.ts';

export const TERRAFORM_FOLDER = fileURLToPath(new URL('../../', import.meta.url));

export type Run = Readonly<{ code: number; output: string }>;

export type Terraform = Readonly<{
  /** The copy: `modules` and `examples`, and `build` with two empty packages beside them. */
  folder: string;
  run: (directory: string, ...args: readonly string[]) => Promise<Run>;
  close: () => Promise<void>;
}>;

/**
 * Undefined: there is no `terraform` on the path. The caller closes it. `real`: nothing stands in for the provider, and
 * `init` takes it from the folder `TERRAFORM_PLUGINS`, or else from the registry. `more`: environment variables.
 */
export async function terraform(
  outputs: Outputs | 'real' = 'made up',
  more: NodeJS.ProcessEnv = {},
): Promise<Terraform | undefined> {
  const version = await call('terraform', ['version'], { CHECKPOINT_DISABLE: '1' });
  if (version.code !== 0) return undefined;
  const root = await mkdtemp(join(tmpdir(), 'terraform-checks-'));
  const folder = join(root, 'terraform');
  await copySources(folder);
  await mkdir(join(root, 'build'));
  for (const name of ['functions', 'republisher']) await writeFile(join(root, 'build', `${name}.zip`), '');
  // The modules wait for grants with `sleep`. This one returns at once, and Terraform's output shows the call.
  await mkdir(join(root, 'bin'));
  await writeFile(join(root, 'bin/sleep'), '#!/bin/sh\n', { mode: 0o755 });
  const mirror = process.env['TERRAFORM_PLUGINS'];
  const installation = `provider_installation {\n  filesystem_mirror {\n    path = ${JSON.stringify(mirror)}\n  }\n}\n`;
  await writeFile(join(root, 'terraformrc'), outputs === 'real' && mirror ? installation : '');
  const standIn = outputs === 'real' ? undefined : await startStandIn(loadSchema(), outputs);
  const environment = {
    PATH: `${join(root, 'bin')}${delimiter}${process.env['PATH'] ?? ''}`,
    HOME: root,
    TF_CLI_CONFIG_FILE: join(root, 'terraformrc'),
    CHECKPOINT_DISABLE: '1',
    TF_IN_AUTOMATION: '1',
    // A run is short: collecting its garbage early costs more CPU time than the memory is worth.
    GOGC: '800',
    GOMEMLIMIT: '400MiB',
    GOMAXPROCS: '1',
    // With any token the real provider looks for no credentials, and a plan of new resources calls no API.
    GOOGLE_OAUTH_ACCESS_TOKEN: 'none',
    ...more,
    ...(standIn !== undefined && { TF_REATTACH_PROVIDERS: standIn.reattach }),
  };
  return {
    folder,
    run: (directory, ...args) =>
      call('terraform', [`-chdir=${join(folder, directory)}`, ...args], environment),
    close: async () => {
      await standIn?.close();
      await rm(root, { recursive: true, force: true });
    },
  };
}

/** Takes the result of `init`, or undefined if Terraform is missing. */
export const reasonToSkip = (init: Run | undefined): string | false =>
  init === undefined
    ? 'terraform is not on the path'
    : /could not\s+connect|no such\s+host/.test(init.output) &&
      'the google provider cannot be fetched; TERRAFORM_PLUGINS may name a folder that has it';

/** Without what a user's own `init` and `apply` have left in an example. */
export async function copySources(folder: string): Promise<void> {
  for (const part of ['modules', 'examples']) {
    await cp(join(TERRAFORM_FOLDER, part), join(folder, part), {
      recursive: true,
      filter: (path) => !/\.(terraform|tfstate|tfvars)/.test(path),
    });
  }
}

async function call(command: string, args: readonly string[], environment: NodeJS.ProcessEnv): Promise<Run> {
  try {
    const env = { PATH: process.env['PATH'], ...environment };
    const { stdout, stderr } = await promisify(execFile)(command, args, { env, maxBuffer: 1 << 27 });
    return { code: 0, output: stdout + stderr };
  } catch (error) {
    const { code, stdout = '', stderr = '' } = error as { code?: unknown; stdout?: string; stderr?: string };
    return { code: typeof code === 'number' ? code : 127, output: stdout + stderr };
  }
}
