/** Turns the services' commands into a Procfile, from which Google's build creates one entry point for each. */
import { existsSync, globSync, readFileSync } from 'node:fs';
import { join, posix, sep } from 'node:path';
import { commandWords } from '../../config/index.ts';
import { shellWord } from '../../../../shared/src/input/index.ts';
import type { BuildPlan } from './build-plan.ts';
import type { ProjectFiles } from './project-files.ts';
import type { Project } from './project.ts';
import { expandCommand } from './scripts.ts';
import type { ArchiveEntry } from './tarball.ts';

const SCRIPT = /^[^-].*\.([cm]?[jt]sx?|sh)$/;
/** The file in a line that only starts Node. */
const NODE_FILE = /(?<=^node(?: --(?!run)\S+)* )[\w.][\w./-]*$/gm;
const OUTPUT_FOLDERS = ['dist', 'build', 'out', '.output'];

/** The `stack` module's job starts this process. The name is too long for a service. */
const MIGRATION_PROCESS = 'pubsub_guarantees_migrate';
const TOOLKIT_MIGRATION = 'pubsub-guarantees migrate --rolling';

type Image = Project & Readonly<{ plan: BuildPlan; files: ProjectFiles }>;

/** `services` are those that run from this image. `migrate` is the value of `stores.postgres.migrate`. */
export function createProcfile(
  image: Image,
  services: Readonly<Record<string, Readonly<{ command: string; env: object }>>>,
  migrate: boolean | string,
): ArchiveEntry {
  const scripts = Object.entries(services).map(
    // Google's parser rejects hyphens. The `stack` module derives the same names.
    ([name, { command, env }]) =>
      [name.replaceAll('-', '_'), [...setUp(image, env), exec(image, command)]] as const,
  );
  // The build fails without a process named `web`.
  const processes = new Map<string, readonly string[]>([
    ['web', scripts[0]?.[1] ?? ['exec false']],
    ...scripts,
  ]);
  if (migrate !== false) {
    // In a workspace, the program is installed either in the package or in the root.
    const own = image.folder === '' ? `node_modules/.bin/${TOOLKIT_MIGRATION}` : TOOLKIT_MIGRATION;
    const steps = migrate === true ? [exec(image, own)] : [own, exec(image, migrate)];
    processes.set(MIGRATION_PROCESS, [...setUp(image, {}), ...steps]);
  }
  return {
    content: Buffer.from([...processes].map(([name, steps]) => `${name}: ${steps.join(' && ')}\n`).join('')),
  };
}

const setUp = ({ folder, plan }: Image, env: object): readonly string[] => [
  ...(folder === '' ? [] : [`cd ${shellWord(folder)}`, 'PATH="$PWD/node_modules/.bin:$PATH"']),
  // The build's NODE_ENV is the image's default.
  ...(plan.keepsDevDependencies && !('NODE_ENV' in env) ? ['export NODE_ENV=production'] : []),
];

/** The image runs each line with Bash, and only its first process receives SIGTERM. */
function exec(image: Image, command: string): string {
  const script = /^yarn +(?:run +)?(\S+)$/.exec(command)?.[1] ?? '';
  // On SIGTERM, Yarn 1 exits without waiting for its script.
  const usesNpm =
    image.manifests.get(image.folder)?.scripts?.[script] !== undefined && !needsYarn(image, command);
  // `pnpm exec` does not wait either, and its programs are on the path.
  const words = commandWords(command.replace(/^pnpm +exec +(?=\w)/, ''));
  const line = (usesNpm ? ['npm', 'run', script] : words).map(shellWord).join(' ');
  // npm forwards the signal to the script's shell. Unlike `sh`, Bash replaces itself with the last command.
  return `${/^p?np[mx] /.test(line) ? 'npm_config_script_shell=/bin/bash ' : ''}exec ${line}`;
}

/**
 * npm cannot load the Plug'n'Play packages of Yarn 2 and later, fails if `devEngines` names another tool, and sets fewer
 * variables from `package.json`.
 */
function needsYarn(image: Image, command: string): boolean {
  const { root, folder, manifests, lockFiles, files } = image;
  return (
    files.entries.has('.yarnrc.yml') ||
    /^__metadata:/m.test(readFileSync(join(root, lockFiles[0]), 'utf8')) ||
    ['', folder].some((each) => manifests.get(each)?.devEngines !== undefined) ||
    /npm_package_(?!name|version|config_)/.test(expandCommand(image, folder, command))
  );
}

/** Programs that start under `dev`, but do not start or drain in the image. */
const UNSUITABLE_PROGRAMS = [
  [/^bunx? /m, 'runs Bun, which the image lacks. Use node, or set `image`.'],
  [
    /\bnest start\b(?!.* --no-shell)/,
    'runs nest start, which compiles at each start and hides SIGTERM unless it has --no-shell. Use node dist/main.js, and put nest start under `dev`.',
  ],
  [
    /\bfastify start\b(?!.* (-g|--close-grace-delay))/,
    'runs fastify start, which exits 500 ms after SIGTERM by default. Add --close-grace-delay=9000.',
  ],
] as const;

/**
 * Throws if a command names a file that the image will lack. Cloud Run would report it only after the build. Returns
 * warnings. The error and each warning start with `subject`.
 */
export function checkCommand(command: string, subject: string, image: Image): readonly string[] {
  const { root, folder, plan, files } = image;
  const words = commandWords(command);
  const fail = (problem: string): never => {
    throw new Error(`${subject} ${problem}`);
  };
  if (words.some((word) => /^--env-file(=|$)/.test(word))) {
    fail(
      'uses --env-file, but .env files are never uploaded. Use --env-file-if-exists, and set the variables under `env`.',
    );
  }
  const paths = words
    .filter((word, index) => SCRIPT.test(word) || (index === 0 && /^[^/].*\//.test(word)))
    .map((word) => posix.join(word.startsWith('/') ? '' : folder, word));
  for (const path of paths) {
    const isUnder = (other: string): boolean => `${path}/`.startsWith(`${other}/`);
    if (/^(\.\.)?\//.test(path)) fail(`needs ${path}. Use a relative path in the config file's folder.`);
    if (files.withheld.some(isUnder)) {
      fail(
        `needs ${path}, which is not uploaded, because it may hold a secret or links outside the project.`,
      );
    }
    // The path may lead through a link to a folder.
    if (path.split('/').includes('node_modules') || [...files.entries.keys()].some(isUnder)) continue;
    if (plan.createsFiles && !/\.[cm]?tsx?$/.test(path)) continue;
    if (files.local.some(isUnder)) {
      fail(
        `needs ${path}, which is not uploaded, because Git does not track it and an ignore file or its name marks it. Add it to Git, or stop ignoring it.`,
      );
    }
    fail(
      existsSync(join(root, path))
        ? `needs ${path}, which .gitignore excludes from the upload. Stop ignoring it, or create it in the "build" script of package.json.`
        : `needs ${path}, which does not exist.`,
    );
  }
  const script = expandCommand(image, folder, command);
  const startedFiles = /\b(cd|pushd)\s/.test(script) ? [] : (script.match(NODE_FILE) ?? []);
  const entryFiles = new Set(words.filter((word) => SCRIPT.test(word)).concat(startedFiles));
  return [
    ...UNSUITABLE_PROGRAMS.flatMap(([pattern, text]) => (pattern.test(script) ? text : [])),
    ...[...entryFiles].flatMap((file) => describeMissingFile(file, image) ?? []),
  ].map((text) => `${subject} ${text}`);
}

function describeMissingFile(file: string, { root, folder, manifests, plan }: Image): string | undefined {
  // A script may run in any package of the workspace.
  const places = [...manifests.keys()].map((each) => join(root, each, file));
  if (places.some((path) => existsSync(path) || existsSync(`${path}.js`))) return undefined;
  const cwd = join(root, folder);
  const [match] = globSync(`{${OUTPUT_FOLDERS.join()}}/{,*/}${posix.basename(file)}{,.js}`, { cwd });
  // A fresh checkout has no output to compare with.
  const hasOutput =
    globSync(`{${OUTPUT_FOLDERS.join()}}/{,*/}*.{js,mjs,cjs}`, { cwd }).length > 0 ||
    existsSync(join(cwd, posix.normalize(file).replace(/\/.*/, '')));
  if (plan.createsFiles && !hasOutput) return undefined;
  return `needs ${file}, which does not exist here. Unless the build creates it, name the built file, as in "command: node ${match?.replaceAll(sep, '/') ?? 'FILE'}".`;
}
