/**
 * Runs command lines against a checkout, to find which lines it accepts and which environment variables its services
 * read.
 */
import { execFile, spawnSync } from 'node:child_process';
import { existsSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import {
  binFile,
  EMULATOR,
  ENVIRONMENT,
  entryPoints,
  LIBRARY,
  packageFolder,
  readManifest,
} from './checkout.ts';
import type { Outcome, Request, Run } from './run-entry.ts';

/**
 * The result of probing a checkout. `entries` lists the API features that it supports, and `errors` has the error for
 * each feature that it rejected.
 */
export type Probed = Readonly<{ entries: readonly string[]; errors: ReadonlyMap<string, string> }>;

type Line = Run & Readonly<{ text: string; program: string }>;
type Verdict = Readonly<{ line: Line; error?: string; variables?: readonly string[] }>;

const UNKNOWN_FLAG = '--no-such-flag';
const USAGE_STATUS = 2;

/** The package of each deployed service. */
const SERVICES: Readonly<Record<string, string>> = {
  functions: 'pubsub-guarantees-functions',
  republisher: 'pubsub-guarantees-republisher',
  desk: 'pubsub-guarantees-desk',
};

/** deploy/gcloud.sh needs bash 4.4, which macOS and Windows lack. */
export const hasBash = (): boolean =>
  spawnSync('bash', ['-c', '((BASH_VERSINFO[0] * 100 + BASH_VERSINFO[1] >= 404))']).status === 0;

function parseLine(text: string): Line {
  const words = [...text.matchAll(/"([^"]*)"|\S+/g)].map(([word, quoted]) => quoted ?? word);
  const start = words.findIndex((word) => !/^[A-Z_]+=/.test(word));
  const env = Object.fromEntries(words.slice(0, start).map((word) => word.split(/=(.*)/, 2))) as Run['env'];
  return { text, env: { ...ENVIRONMENT, ...env }, program: words[start] ?? '', args: words.slice(start + 1) };
}

/**
 * Returns the command line with an unknown flag added. If a program gives the same result with and without that flag,
 * it has not parsed its flags.
 */
function withUnknownFlag(line: Line): Line {
  const index = line.args.findIndex((word) => /^--?\w/.test(word));
  return { ...line, args: line.args.toSpliced(index < 0 ? line.args.length : index, 0, UNKNOWN_FLAG) };
}

function execute(
  file: string,
  { args, env }: Run,
  cwd: string,
  input = '',
): Promise<Omit<Outcome, 'variables'>> {
  return new Promise((resolve) => {
    const options = { cwd, env: { ...env, HOME: cwd }, timeout: 120_000 };
    const child = execFile(file, args, options, (_error, _stdout, stderr) =>
      resolve({ status: child.exitCode ?? -1, error: stderr.trim().split('\n').at(-1) ?? '' }),
    );

    child.stdin?.on('error', () => {}).end(input);
  });
}

async function runEntry(request: Omit<Request, 'output'>, folder: string): Promise<readonly Outcome[]> {
  const output = join(mkdtempSync(join(folder, 'run-')), 'outcomes.json');
  const args = ['--conditions=source', fileURLToPath(new URL('run-entry.ts', import.meta.url))];
  const input = JSON.stringify({ ...request, output });
  const { status, error } = await execute(process.execPath, { args, env: ENVIRONMENT }, folder, input);
  if (status !== 0) throw new Error(`Could not run ${request.entry}: status ${status}. ${error}`);
  return JSON.parse(readFileSync(output, 'utf8')) as Outcome[];
}

async function runLibraryCommand(root: string, lines: readonly Line[], folder: string): Promise<Verdict[]> {
  const runs = lines.flatMap((line) => [line, withUnknownFlag(line)]);
  const outcomes = await runEntry({ entry: binFile(root, LIBRARY), isCommand: true, runs }, folder);
  return lines.map((line, index) => {
    const [outcome, control] = outcomes.slice(index * 2);
    if (outcome?.status === USAGE_STATUS) return { line, error: outcome.error };
    return control?.status === USAGE_STATUS ? { line } : { line, error: `${UNKNOWN_FLAG} is not rejected` };
  });
}

async function startService(
  root: string,
  name: string,
  lines: readonly Line[],
  folder: string,
): Promise<Verdict[]> {
  if (!existsSync(join(root, 'node_modules', name)))
    return lines.map((line) => ({ line, error: `${name} is missing` }));
  const service = packageFolder(root, name);
  const [main = 'main.ts'] = globSync('src/**/main.ts', { cwd: service });
  const entry = join(service, readManifest(service).main ?? main);
  const outcomes = await runEntry({ entry, isCommand: false, runs: lines }, folder);
  return lines.map((line, index) => {
    const { status, error = '', variables = [] } = outcomes[index] ?? {};
    return status === 0 ? { line, variables } : { line, error };
  });
}

async function spawnEach(root: string, lines: readonly Line[], folder: string): Promise<Verdict[]> {
  const run = ({ program, args, env }: Line) => {
    if (program === 'npm')
      return execute('npm', { args: ['--silent', '--prefix', root, ...args], env }, folder);
    if (program === EMULATOR)
      return execute(process.execPath, { args: [binFile(root, EMULATOR), ...args], env }, folder);
    return execute('bash', { args: [join(root, program), ...args], env }, folder);
  };
  const verdicts: Verdict[] = [];
  const controls = new Map<string, Awaited<ReturnType<typeof run>>>();
  for (const line of lines) {
    const [command = ''] = line.text.split(' -');
    const [outcome, control] = await Promise.all([
      run(line),
      controls.get(command) ?? run(withUnknownFlag(line)),
    ]);
    controls.set(command, control);
    const isAccepted = outcome.status >= 0 && control.status > 0 && outcome.status !== control.status;
    verdicts.push(isAccepted ? { line } : { line, error: outcome.error });
  }
  return verdicts;
}

function sagaModule(root: string): string {
  const entry = pathToFileURL(entryPoints(root, LIBRARY).get(`${LIBRARY}/sagas`) ?? '');
  return `import { defineSaga } from ${JSON.stringify(entry)};
    export default [defineSaga('order', { version: 1, deadline: '1d' }).pivot('charge', { topic: 'payments', do: () => 1 })];`;
}

/** Yields `run LINE` for each accepted line, and `reads SERVICE NAME` for each variable that a service read. */
export async function probeCommands(root: string, texts: readonly string[]): Promise<Probed> {
  const folder = mkdtempSync(join(tmpdir(), 'api-commands-'));
  // Creates the files that the command lines refer to.
  writeFileSync(join(folder, 'empty.json'), '{}');
  writeFileSync(join(folder, 'empty.mjs'), 'export default [];');
  writeFileSync(join(folder, 'sagas.mjs'), sagaModule(root));
  try {
    const groups = [...Map.groupBy(texts.map(parseLine), ({ program }) => program)];
    const verdicts = await Promise.all(
      groups.map(([program, lines]) => {
        if (program === LIBRARY) return runLibraryCommand(root, lines, folder);
        const service = SERVICES[program];
        return service === undefined
          ? spawnEach(root, lines, folder)
          : startService(root, service, lines, folder);
      }),
    );
    const entries: string[] = [];
    const errors = new Map<string, string>();
    for (const { line, error, variables = [] } of verdicts.flat()) {
      if (error === undefined)
        entries.push(`run ${line.text}`, ...variables.map((name) => `reads ${line.program} ${name}`));
      else errors.set(`run ${line.text}`, error);
    }
    return { entries, errors };
  } finally {
    rmSync(folder, { recursive: true });
  }
}
