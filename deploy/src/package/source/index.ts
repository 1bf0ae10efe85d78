/** Packs the source archives from which Google's buildpacks build the images of the services and of Desk's pages. */
import { parse, posix } from 'node:path';
import { type Config, findEnvironmentFiles } from '../../config/index.ts';
import { encodeJson, type Files } from '../files.ts';
import { type BuildPlan, planBuild } from './build-plan.ts';
import {
  allDependencies,
  findLocalDependencies,
  type Manifest,
  type NpmLock,
  rejectSecretsInTarball,
} from './dependencies.ts';
import { replaceGitInstall, TOOLKIT, TOOLKIT_TARBALL } from './git-install.ts';
import { LocalFiles } from './local-files.ts';
import { checkCommand, createProcfile } from './procfile.ts';
import { readProjectFiles } from './project-files.ts';
import { findProject } from './project.ts';
import { rejectToken } from './secrets.ts';
import { removeStateRule } from './state-rule.ts';
import { type ArchiveEntry, createTarball } from './tarball.ts';
import { uploadWarnings } from './upload-warnings.ts';

/** https://cloud.google.com/run/docs/configuring/services/build-environment-variables */
const BUILD_VARIABLE = /^[A-Z][A-Z0-9_]*$/;

export type ProjectArchive = Readonly<{
  archive: Uint8Array;
  fileCount: number;
  plan: BuildPlan;
  warnings: readonly string[];
  /** The secrets and the links to other folders that were left out although `.gitignore` does not cover them. */
  withheld: readonly string[];
  /** The untracked files and folders that were left out because of their name or another ignore file. */
  local: readonly string[];
}>;

/** Packs the config file's folder, or its workspace. Returns undefined if no service or migration needs a build. */
export async function packProject(config: Config): Promise<ProjectArchive | undefined> {
  const services = Object.entries(config.services).flatMap(([name, { command, ...service }]) =>
    command && !service.image ? [[name, { ...service, command }] as const] : [],
  );
  const { migrate = false } = config.stores.postgres ?? {};
  if (services.length === 0 && migrate === false) return undefined;
  const project = findProject(config.path);
  const { root, folder, lockFiles, npmLockFile, lock, manifests } = project;
  const replacement = await replaceGitInstall(project);
  const localDependencies = findLocalDependencies(root, folder, manifests, lock, replacement && TOOLKIT);
  const always = [...lockFiles, ...localDependencies];
  const never = listDeployFiles(config).map((name) => posix.join(folder, name));
  const manifestFiles = [...manifests.keys()].map((path) => posix.join(path, 'package.json'));
  const localFiles = new LocalFiles(root, folder, manifestFiles);
  const files = readProjectFiles(root, { always, never, localFiles });
  for (const path of localDependencies) await rejectSecretsInTarball(root, path);
  const { entries, withheld, local } = files;
  const gitProblem = local.length > 0 ? localFiles.gitProblem : undefined;
  if (gitProblem?.isGitMissing === false) {
    throw new Error(
      `Git cannot tell whether these files are tracked, so the upload could lack a part of the program: ${local.join(', ')}. Make "git ls-files" work in ${root}. If the program needs none of them, you can add them to .gitignore instead.\n${gitProblem.text}`,
    );
  }
  removeStateRule(entries);

  const [paths, commands] = [[...entries.keys()], services.map(([, { command }]) => command)];
  const plan = planBuild({ ...project, ...replacement, commands, paths }, config);
  const manifest = manifests.get(folder) ?? {};
  const migration = `${config.locate(['stores', 'postgres', 'migrate'])}: the migration`;
  if (services.some(([, { subscribers }]) => subscribers.length > 0)) requireToolkitAtRunTime(manifest, plan);
  if (migrate !== false) requireMigrationPackages(migration, [manifest, plan.manifest], lock, plan);
  const image = { ...project, plan, files };
  const warnings = [
    ...plan.warnings,
    ...Object.keys(plan.variables)
      .filter((name) => !BUILD_VARIABLE.test(name))
      .map(
        (name) =>
          `Google may reject ${name} in build.env. Use only upper-case letters, digits and underscores, and start with a letter.`,
      ),
    ...services.flatMap(([name, { command }]) =>
      checkCommand(command, `${config.locate(['services', name, 'command'])}: the command of ${name}`, image),
    ),
    ...(typeof migrate === 'string' ? checkCommand(migrate, migration, image) : []),
    ...uploadWarnings(
      project,
      paths.filter((path) => !always.includes(path)),
    ),
  ];
  if (gitProblem !== undefined) {
    warnings.push(
      'Git is not installed, so an ignore file or a name also leaves out tracked files. If the program needs one, install Git.',
    );
  }

  if (replacement !== undefined && npmLockFile !== undefined) {
    for (const [path, each] of replacement.manifests)
      if (TOOLKIT in allDependencies(each))
        entries.set(posix.join(path, 'package.json'), { content: encodeJson(each) });
    entries.set(npmLockFile, { content: encodeJson(replacement.lock) });
    entries.set(TOOLKIT_TARBALL, { content: replacement.tarball });
  }
  entries.set('package.json', { content: encodeJson(plan.manifest) });
  entries.set('Procfile', createProcfile(image, Object.fromEntries(services), migrate));
  for (const [path, entry] of entries) if ('content' in entry) rejectToken(path, entry.content);
  return { archive: await createTarball(entries), fileCount: entries.size, withheld, local, plan, warnings };
}

/**
 * Returns the names of each environment's config file, backend file and location record. No program reads them, and
 * without them a change of a setting needs no build. State files are withheld as secrets.
 */
const listDeployFiles = (config: Config): string[] =>
  findEnvironmentFiles(config).flatMap((path) => {
    const { base, name } = parse(path);
    return [base, `${name}.backend.tf`, `${name}.gcloud.json`];
  });

/** `files` is the deployable `desk` or `republisher`. */
export async function packDeployable(files: Files): Promise<Uint8Array> {
  const entries = new Map<string, ArchiveEntry>([...files].map(([path, content]) => [path, { content }]));
  return createTarball(entries.set('Procfile', { content: Buffer.from('web: exec node index.js\n') }));
}

function requireToolkitAtRunTime(
  { dependencies, devDependencies, scripts }: Manifest,
  plan: BuildPlan,
): void {
  // A build script may bundle the library.
  if (scripts?.['build'] || plan.createsFiles || plan.keepsDevDependencies) return;
  if (dependencies?.[TOOLKIT] !== undefined || devDependencies?.[TOOLKIT] === undefined) return;
  throw new Error(
    `package.json lists ${TOOLKIT} under devDependencies, which the image does not contain. Move it to dependencies, and run npm install.`,
  );
}

function requireMigrationPackages(
  subject: string,
  manifests: readonly Manifest[],
  { packages }: NpmLock,
  { keepsDevDependencies }: BuildPlan,
): void {
  const names = manifests.flatMap((each) =>
    Object.keys(keepsDevDependencies ? allDependencies(each) : (each.dependencies ?? {})),
  );
  for (const name of [TOOLKIT, 'pg']) {
    const locked = packages?.[`node_modules/${name}`];
    if (!names.includes(name) && (locked === undefined || locked.dev === true))
      throw new Error(
        `${subject} needs ${name} in the image. Add it to dependencies in package.json, and run npm install.`,
      );
  }
}
