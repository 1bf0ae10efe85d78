/** A temporary project folder in which tests run `deploy` as a child process, without a terminal or a login. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { pathToFileURL } from 'node:url';

const SHARED_VARIABLES = {
  METADATA_SERVER_DETECTION: 'none',
  NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'],
  TEST_DEPLOYABLES: process.env['TEST_RUN_FOLDER'],
};

const CHECKOUT = join(import.meta.dirname, '../../../..');

/** Runs `deploy` with a fake doctor that only prints the project. The real doctor would call Google. */
const programOf = (checkout: string): string => `
import { readFileSync } from 'node:fs';
import { runDeploy } from ${JSON.stringify(pathToFileURL(join(checkout, 'emulator/src/commands/index.ts')).href)};
const scanDelayedTopics = async (...args) =>
  (await import(${JSON.stringify(pathToFileURL(join(CHECKOUT, 'shared/src/cli/deploy-tasks.ts')).href)})).scanDelayedTopics(...args);
const doctor = async (file) => (console.log('doctor:', JSON.parse(readFileSync(file)).project), 0);
process.exitCode = await runDeploy({ ...JSON.parse(process.argv[1]), doctor, scanDelayedTopics }).catch((error) => {
  console.error('error:', error.message);
  return 1;
});`;

type Options = Readonly<{
  /** The file to deploy instead of pubsub-guarantees.yaml. */
  config?: string;
  with?: 'gcloud';
  dryRun?: true;
  yes?: true;
  retire?: readonly string[];
  accept?: readonly string[];
  adopt?: readonly string[];
  rebuild?: true;
  destroy?: true;
  checkPlan?: string;
  /** The text on standard input. */
  input?: string;
  /** The checkout of another release, whose `deploy` runs instead of today's. */
  checkout?: string;
}>;

export type UserProject = Readonly<{
  folder: string;
  /** Writes the config file and runs `deploy`. `output` contains standard output and standard error. */
  deploy(
    config: string,
    options: Options,
    variables?: NodeJS.ProcessEnv,
  ): Promise<Readonly<{ code: number | null; output: string }>>;
  close(): Promise<void>;
}>;

/**
 * Creates the temporary project folder. `programs` maps command names to stub scripts, which are put first on the PATH.
 */
export async function userProject(
  environment: NodeJS.ProcessEnv,
  programs: Readonly<Record<string, string>> = {},
): Promise<UserProject> {
  const folder = await mkdtemp(join(tmpdir(), 'my shop '));
  await mkdir(join(folder, 'bin'));
  for (const [name, script] of Object.entries(programs)) {
    await writeFile(join(folder, 'bin', name), script, { mode: 0o755 });
  }
  const PATH = `${join(folder, 'bin')}${delimiter}${process.env['PATH'] ?? ''}`;
  return {
    folder,
    async deploy(config, { input = '', checkout = CHECKOUT, ...options }, variables = {}) {
      await writeFile(join(folder, 'pubsub-guarantees.yaml'), config);
      const all = JSON.stringify({ with: 'terraform', dryRun: false, yes: false, ...options });
      const child = spawn(
        process.execPath,
        ['--conditions=source', '--input-type=module', '-e', programOf(checkout), all],
        {
          cwd: folder,
          env: { PATH, HOME: folder, ...SHARED_VARIABLES, ...environment, ...variables },
        },
      );
      // The command may exit without reading its input.
      child.stdin.on('error', () => {}).end(input);
      const [out, err] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')]);
      return { code: child.exitCode, output: out + err };
    },
    close: async () => rm(folder, { recursive: true }),
  };
}
