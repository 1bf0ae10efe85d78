/** Decides what Google's buildpacks would otherwise guess: the language, the versions, the build script and the pruning. */
import { readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import type { Config } from '../../config/index.ts';
import { shellWord } from '../../../../shared/src/input/index.ts';
import { allDependencies, type Manifest } from './dependencies.ts';
import { checkManager } from './manager-version.ts';
import type { Project } from './project.ts';
import { expandCommand, findUsedPackages, wordsOf } from './scripts.ts';
import { checkLockFile, chooseEngines, DEFAULT_NODE_VERSION } from './versions.ts';

const NODE_PROGRAM = /^(node|p?np[mx]|yarn)$|node_modules\/|\.[cm]?[jt]s$/;
/** Google tries every other language before Node, and one of these files can be enough. */
const OTHER_LANGUAGE_FILE =
  /\.(py|go|rb|php|java|jar|dart|(cs|fs|vb)proj)$|^(requirements\.txt|pyproject\.toml|Gemfile|composer\.json|pom\.xml|build\.gradle.*)$/;
/** Commands that load `main` of `package.json`. */
const STARTS_MAIN = /\bnode( -\S+)* \.\/?(\s|$)|\bfunctions-framework\b(?!.*--source)/;
const NODE_ENTRY = /\bnode(?: (?:-r|--require|--import|--loader) \S+| -\S+)* (\S+)/;
const INSTALL_SCRIPTS = ['preinstall', 'install', 'postinstall', 'prepare'];
/** A script such as `husky || true` succeeds without its tool. */
const GUARDED_SCRIPT = /\|\||\b(if|try|exit 0)\b/;
/** It does not match a flag such as `--env-file-if-exists`. */
const CONDITIONAL_COMMAND = /\|\||(?<![\w-])(if|try|exit 0)(?![\w-])/;
const INNER_BUILD_SCRIPT = 'pubsub-guarantees-build';
/** Under another name, `yarn workspaces foreach -A run gcp-build` would not skip the root, and would never end. */
const NEEDS_OWN_NAME = /gcp-build|npm_lifecycle_event/;

/** `commands` are those of the services. `paths` are the files in the upload. */
type Source = Project & Readonly<{ commands: readonly string[]; paths: readonly string[] }>;

export type BuildPlan = Readonly<{
  /** The root's `package.json` in the upload. */
  manifest: Manifest;
  /** The build's environment variables. */
  variables: Readonly<Record<string, string>>;
  /** Whether a script may create files that the upload lacks. */
  createsFiles: boolean;
  keepsDevDependencies: boolean;
  summary: string;
  warnings: readonly string[];
}>;

export function planBuild(source: Source, { build = { env: {} }, stores }: Config): BuildPlan {
  const { folder, manager, manifests } = source;
  const manifest = manifests.get('') ?? {};
  const runtime = build.env['GOOGLE_RUNTIME'] ?? (isNodeProject(source) ? 'nodejs' : undefined);
  if (!runtime?.startsWith('nodejs')) {
    return {
      manifest: { ...manifest, engines: { node: DEFAULT_NODE_VERSION, ...manifest.engines } },
      variables: build.env,
      createsFiles: findBuildCommand(source) !== '',
      keepsDevDependencies: false,
      summary: runtime ?? 'Google detects the language. For Node, set GOOGLE_RUNTIME: nodejs in build.env',
      warnings: build.command === undefined ? [] : ['build.command is ignored, because it needs Node.'],
    };
  }
  const engines = chooseEngines(source);
  const { version, warning } = checkManager(source, engines);
  const warnings = checkLockFile(source).concat(warning ?? []);
  const isSkipped = build.command === undefined && startsWithoutYarnBuild(source);
  if (isSkipped)
    warnings.push(
      'The build script does not run, because the services start from uploaded files. Edits since your last local build are left out. To run the script, set build.command to yarn run build.',
    );
  const command = build.command ?? (isSkipped ? '' : findBuildCommand(source));
  const reason = reasonToKeep(source, command, stores.postgres?.migrate);
  const keepsTools = reason !== undefined && build.env['NODE_ENV'] === undefined;
  // After a script, only a NODE_ENV other than `production` stops the pruning. Without one, install scripts may build.
  const keepingVariables =
    manager === 'npm' && command === '' ? includeDevDependencies(build.env) : { NODE_ENV: 'development' };
  const variables = { GOOGLE_RUNTIME: runtime, ...(keepsTools && keepingVariables), ...build.env };
  const scripts = keepsTools ? withoutMode(manager, command) : { 'gcp-build': command };
  // A pattern in the build script, such as `run-s "*-build"`, would also match an added script.
  const addsScripts = command !== '' && (keepsTools || !isRunByGoogle(manager, manifest, command));
  if (build.env['NODE_ENV'] === 'production' && manager === 'npm')
    warnings.push('NODE_ENV: production in build.env omits devDependencies, also for the build script.');
  const keepsDevDependencies = keepsTools || (build.env['NODE_ENV'] ?? 'production') !== 'production';
  const usedScripts = source.commands
    .map((each) => expandCommand(source, folder, each))
    .concat(installScripts(source).filter((script) => !GUARDED_SCRIPT.test(script)));
  for (const { name, isPruned } of findUsedPackages(source, usedScripts.join('\n')))
    if (isPruned && !keepsDevDependencies)
      warnings.push(
        `A command or an install script uses the devDependency ${name}, which the build does not keep. It may fail, or npx may download another version. Move ${name} to dependencies, or set build: { env: { NODE_ENV: development } }.`,
      );
  return {
    manifest: {
      ...manifest,
      engines,
      ...(addsScripts && { scripts: { ...manifest.scripts, ...scripts } }),
    },
    variables,
    createsFiles: command !== '' || installScripts(source).length > 0,
    keepsDevDependencies,
    summary: [
      `Node ${engines['node']}`,
      `${manager} ${version}`,
      command === '' ? 'no build script' : `runs ${JSON.stringify(command)}`,
      ...(keepsTools ? [`keeps devDependencies for ${reason}`] : []),
      ...(folder === '' ? [] : [`uploads the workspace and starts in ${folder}`]),
      ...Object.keys(build.env).map((name) => `sets ${name}`),
    ].join(', '),
    warnings,
  };
}

/** npm reads its variables in any case, and their order would decide between two spellings. */
function includeDevDependencies(env: BuildPlan['variables']): BuildPlan['variables'] {
  if ('npm_config_include' in env) return {};
  // The deprecated setting adds `dev` to the user's own value.
  return (env['NPM_CONFIG_INCLUDE'] ?? 'dev') === 'dev'
    ? { NPM_CONFIG_INCLUDE: 'dev' }
    : { NPM_CONFIG_PRODUCTION: 'false' };
}

/**
 * The command must not inherit our NODE_ENV, or it builds for development. The shells of Yarn and pnpm may lack `unset`,
 * so they run it as a second script, which keeps the project's `script-shell`.
 */
function withoutMode(manager: Project['manager'], command: string): Readonly<Record<string, string>> {
  if (manager === 'npm') return { 'gcp-build': `unset NODE_ENV; ${command}` };
  if (NEEDS_OWN_NAME.test(command)) return { 'gcp-build': `env -u NODE_ENV sh -c ${shellWord(command)}` };
  return {
    'gcp-build': `env -u NODE_ENV ${manager} run ${INNER_BUILD_SCRIPT}`,
    [INNER_BUILD_SCRIPT]: command,
  };
}

const isRunByGoogle = (manager: Project['manager'], { scripts = {} }: Manifest, command: string): boolean =>
  (manager === 'npm' || manager === 'pnpm') &&
  command === `${manager} run build` &&
  'build' in scripts &&
  !('gcp-build' in scripts);

const isNodeProject = (source: Source): boolean =>
  !source.paths.some((path) => OTHER_LANGUAGE_FILE.test(path)) ||
  source.commands
    .map(wordsOf)
    .every(([program = '']) => NODE_PROGRAM.test(program) || findUsedPackages(source, program).length > 0);

/** Without a script in the root, builds the config file's package after the workspace packages that it depends on. */
function findBuildCommand({ folder, manager, manifests }: Project): string {
  const { scripts = {} } = manifests.get('') ?? {};
  if (scripts['gcp-build'] !== undefined) return scripts['gcp-build'].trim();
  if (scripts['build']) return `${manager} run build`;
  const visited = new Set(['']);
  const visit = (path: string): readonly string[] => {
    if (visited.has(path)) return [];
    visited.add(path);
    const manifest = manifests.get(path) ?? {};
    const earlier = [...manifests].flatMap(([other, { name = '' }]) =>
      name in allDependencies(manifest) ? visit(other) : [],
    );
    return manifest.scripts?.['build']
      ? [...earlier, `(cd ${shellWord(path)} && ${manager} run build)`]
      : earlier;
  };
  return visit(folder).join(' && ');
}

/** With Yarn, Google runs only `gcp-build`. A project that starts without `build` may be unable to run it there. */
function startsWithoutYarnBuild(source: Source): boolean {
  const { folder, manager, manifests, commands, paths } = source;
  const { scripts = {} } = manifests.get('') ?? {};
  if (manager !== 'yarn' || folder !== '' || !scripts['build'] || 'gcp-build' in scripts) return false;
  const isUploaded = (path: string, file: string): boolean =>
    ['', '.js', '/index.js'].some((suffix) => paths.includes(posix.join(path, file + suffix)));
  const hasUploadedMain = (path: string): boolean => {
    const { main } = manifests.get(path) ?? {};
    return isUploaded(path, typeof main === 'string' ? main : 'index.js');
  };
  return (
    commands.length > 0 &&
    commands.every((command) => {
      const script = expandCommand(source, folder, command);
      const words = wordsOf(script);
      // A command such as `yarn workspace api start` runs in that package's folder.
      const folders = [...manifests].flatMap(([path, { name = path }]) =>
        path === '' || words.includes(name) || words.includes(path) ? path : [],
      );
      const files = words.filter((word) => /\.[cm]?[jt]s$/.test(word));
      const startsMain = STARTS_MAIN.test(script);
      if (!startsMain && files.length === 0) files.push(...(NODE_ENTRY.exec(script)?.slice(1) ?? []));
      return (
        (startsMain ? folders.some(hasUploadedMain) : files.length > 0) &&
        files.every((file) => folders.some((path) => isUploaded(path, file)))
      );
    })
  );
}

const ignoresScripts = ({ root, manager, paths }: Source): boolean =>
  manager !== 'yarn' &&
  paths.includes('.npmrc') &&
  /^ignore-scripts *= *true/m.test(readFileSync(join(root, '.npmrc'), 'utf8'));

const installScripts = (source: Source): readonly string[] =>
  (ignoresScripts(source) ? [] : [...source.manifests]).flatMap(([folder, { scripts }]) =>
    INSTALL_SCRIPTS.flatMap((name) => scripts?.[name] ?? []).map((script) =>
      expandCommand(source, folder, script),
    ),
  );

/** Keeps devDependencies only for a reason, because the build may have no access to one of them. */
function reasonToKeep(source: Source, buildCommand: string, migrate?: boolean | string): string | undefined {
  const { folder, manager, manifests, commands } = source;
  if (buildCommand !== '') {
    // Pruning would also remove the packages' production dependencies.
    if (manager === 'pnpm' && manifests.size > 1) return 'the pnpm workspace';
    // Yarn 1 is pruned only after `gcp-build`, so adding that script must not remove a package.
    if (manager === 'yarn' && manifests.get('')?.scripts?.['gcp-build'] === undefined) return 'Yarn';
  }
  // Installing a package that may be private is riskier than relying on a condition, or on a download by `npx`.
  const avoidsInstall = buildCommand === '' && [...manifests.values()].some(mayHavePrivateTools);
  const withoutNpx = (script: string): string =>
    avoidsInstall ? script.replaceAll(/\bnpx [^;&|\n]*/g, '') : script;
  const findTool = (scripts: readonly string[]): string | undefined =>
    findUsedPackages(source, scripts.join('\n')).find(({ isPruned }) => isPruned)?.name;
  const runtimeScripts = commands
    .map((command) => expandCommand(source, folder, command))
    .filter((script) => !(avoidsInstall && CONDITIONAL_COMMAND.test(script)))
    .map(withoutNpx);
  if (typeof migrate === 'string') runtimeScripts.push(expandCommand(source, folder, migrate));
  const installTool = findTool(
    installScripts(source)
      .filter((script) => !GUARDED_SCRIPT.test(script))
      .map(withoutNpx),
  );
  return (
    findTool(runtimeScripts) ??
    (installTool &&
      `${installTool} (if its install script is optional, append "|| true" to it to prune them)`)
  );
}

const mayHavePrivateTools = ({ devDependencies = {} }: Manifest): boolean =>
  Object.entries(devDependencies).some(
    ([name, specifier]) => /^@(?!types\/)/.test(name) || /^(?!file:|\.).*\//.test(specifier),
  );
