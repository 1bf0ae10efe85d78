/**
 * Runs `deploy/gcloud.sh` against a fake gcloud (`gcloud.bash`). The fake stores a project's state in a folder, with
 * one file per resource.
 */
import { spawn } from 'node:child_process';
import { cpSync, readFileSync } from 'node:fs';
import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { sha256sum } from './sha256sum.ts';

export const SCRIPT = fileURLToPath(new URL('../../../../deploy/gcloud.sh', import.meta.url));
export const STAND_IN = fileURLToPath(new URL('gcloud.bash', import.meta.url));

export type Ran = Readonly<{
  code: number;
  out: string;
  err: string;
  /** The gcloud commands that modified the project, in order. */
  changes: readonly string[];
  /** Every command, including reads, quoted for a shell. */
  calls: readonly string[];
  /** The folder that holds the project's state after the run. */
  state: string;
}>;

/** The faults that the fake gcloud injects. The header of gcloud.bash explains each. */
export type Faults = Readonly<
  Partial<Record<'ASKED' | 'ANSWER' | 'REFUSAL' | 'LACKING' | 'TIMES' | 'REAL', string>>
>;

export type Projects = Readonly<{
  /**
   * Runs the script on a copy of the project in the folder `state`, or on an empty project. If `failAt` is n, the n-th
   * gcloud command that modifies the project fails.
   */
  run(
    args: readonly string[],
    options?: Readonly<{
      state?: string;
      failAt?: number;
      faults?: Faults;
      environment?: NodeJS.ProcessEnv;
      script?: string;
    }>,
  ): Promise<Ran>;
  /** Creates a project with these resource files, and returns its folder. */
  project(files: readonly string[]): Promise<string>;
  /** The folder that the script gets as `--packages`. */
  packages: string;
  close(): Promise<void>;
}>;

export async function projects(): Promise<Projects> {
  // The path contains a space, to check that the script quotes paths.
  const folder = await mkdtemp(join(tmpdir(), 'gcloud project '));
  const packages = join(folder, 'my build');
  for (const name of ['functions', 'republisher']) {
    await mkdir(join(packages, name), { recursive: true });
    await writeFile(join(packages, name, 'package.json'), '{}');
  }
  await writeFile(join(packages, 'functions/index.js'), '');
  await writeFile(join(packages, 'functions/sagas.js'), 'export default [];\n');
  await writeFile(join(packages, 'republisher/app.yaml'), 'runtime: nodejs22\nservice: republisher\n');
  const programs = join(folder, 'programs');
  await mkdir(programs);
  for (const [name, text] of Object.entries(sha256sum())) {
    await writeFile(join(programs, name), text, { mode: 0o755 });
  }
  let count = 0;
  const project = async (files: readonly string[]): Promise<string> => {
    const state = join(folder, `project ${(count += 1)}`);
    await mkdir(state);
    for (const name of files) await writeFile(join(state, name), '0');
    return state;
  };
  return {
    project,
    packages,
    async run(args, { state: before, failAt, faults, environment, script = SCRIPT } = {}) {
      const state = await project([]);
      if (before !== undefined) cpSync(before, state, { recursive: true });
      const changed = `${state} changes`;
      const called = `${state} calls`;
      for (const file of [changed, called]) await writeFile(file, '');
      const given = ['--project=demo-project', '--region=europe-west1', '--packages', packages];
      const ran = await bash([script, ...given, ...args], {
        PATH: `${programs}:${process.env['PATH']}`,
        BASH_ENV: STAND_IN,
        STATE: state,
        CHANGED: changed,
        CALLED: called,
        ...faults,
        ...environment,
        ...(failAt !== undefined && { FAIL_AT: String(failAt) }),
      });
      return { ...ran, changes: linesOf(changed), calls: linesOf(called), state };
    },
    close: async () => rm(folder, { recursive: true }),
  };
}

/** Adds an App Engine version to a project. A version with a higher `age` is older. */
export async function addVersion(
  state: string,
  version: Readonly<{
    service: string;
    id: string;
    /** `NAME=VALUE`, or a name if the value does not matter. */
    variables: readonly string[];
    age?: number;
    serves?: boolean;
  }>,
): Promise<void> {
  const { service, id, variables, age = 1, serves = false } = version;
  const lines = [
    -age,
    ...variables.map((each) => each.split('=')).map(([name, value = '1']) => `  ${name}: "${value}"`),
  ];
  await writeFile(join(state, `app version ${service} ${id}`), `${lines.join('\n')}\n`);
  if (serves) await writeFile(join(state, `app traffic ${service}`), `${id}\n`);
}

const linesOf = (file: string): readonly string[] => readFileSync(file, 'utf8').split('\n').slice(0, -1);

/** Returns each resource in a project, with its flags sorted. */
export async function contents(state: string): Promise<Readonly<Record<string, string>>> {
  // The `api` files only record how long an API keeps rejecting calls, so they are omitted.
  const names = (await readdir(state)).filter((name) => !name.startsWith('api ')).toSorted();
  return Object.fromEntries(
    names.map((name) => [name, readFileSync(join(state, name), 'utf8').split('\n').toSorted().join('\n')]),
  );
}

async function bash(
  args: readonly string[],
  env: NodeJS.ProcessEnv,
): Promise<Pick<Ran, 'code' | 'out' | 'err'>> {
  const child = spawn('bash', args, { env, stdio: ['ignore', 'pipe', 'pipe'] });
  const read = async (from: AsyncIterable<Buffer>): Promise<string> => {
    const parts: Buffer[] = [];
    for await (const part of from) parts.push(part);
    return Buffer.concat(parts).toString();
  };
  const [out, err, code] = await Promise.all([
    read(child.stdout),
    read(child.stderr),
    new Promise<number>((resolve, reject) => {
      child.on('error', reject);
      child.on('close', (status) => {
        resolve(status ?? 1);
      });
    }),
  ]);
  return { code, out, err };
}
