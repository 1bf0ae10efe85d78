/** `pubsub-guarantees package`: writes the deployables, the Terraform modules and the gcloud script to a folder. */
import { existsSync, readFileSync, statSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { assetPath, type DeployableName, loadDeployables } from '../assets.ts';
import { type Config, CONFIG_FILE, loadConfig } from '../config/index.ts';
import { findPlaceholderAddresses } from '../deploy/preflight/placeholder-addresses.ts';
import { findMissingMigration } from '../deploy/stores.ts';
import { buildArtifacts, describeZip, type PackagedDeployable } from './artifacts.ts';
import { encodeJson, type Files, inFolder, readFolder } from './files.ts';
import { updateFolder } from './output-folder.ts';
import { encodeResolved, findDeploymentProblems, RESOLVED_FILE } from './resolved-config.ts';
import { DEFINITIONS_FILE, packDefinitions } from './saga-definitions.ts';
import { packDeployable, packProject, type ProjectArchive } from './source/index.ts';
import { bundleTerraformStep, TERRAFORM_STEP_FILE } from './terraform-step.ts';

const SERVICES_ARCHIVE = 'services.tar.gz';
/** The `build` module derives this name from the archive's. */
const SERVICES_BUILD_VARIABLES = 'services.build.json';

type DeploymentOptions = Readonly<{
  /** An absolute path. */
  out: string;
  /** The absolute paths of saga modules, by their file name in functions.zip. */
  sagas?: Readonly<Record<string, string>>;
  /** `postgres` and `mongodb` add the client library for that database to the packages. */
  postgres?: boolean;
  mongodb?: boolean;
  /** Adds resolved.json, and the source archives that its services, Desk's pages and a republisher on Cloud Run are built from. */
  config?: Config | undefined;
  /** The errors for which the module `stack` must reject the config file. `deploy` reports its own. */
  problems?: readonly string[];
}>;

export type Deployment = Readonly<{
  /** The zips. The proxy has only a source archive. */
  deployables: Readonly<Record<Exclude<DeployableName, 'proxy'>, PackagedDeployable>>;
  /** The folder of the Terraform modules. */
  modules: string;
  /** The path of gcloud.sh. */
  script: string;
  /** The paths of the source archives. */
  archives: readonly string[];
  /** Lines that describe the archive of the user's project. */
  notes: readonly string[];
}>;

/** Writes nothing if a saga module does not compile, if the project cannot be packed or if a user's file would be overwritten. */
export async function writeDeployment(options: DeploymentOptions): Promise<Deployment> {
  const { out, config, sagas = {}, postgres = false, mongodb = false, problems = [] } = options;
  if (statSync(out, { throwIfNoEntry: false })?.isDirectory() === false)
    throw new Error(`${out} is a file. Choose a folder.`);
  const project = config && (await packProject(config));
  const sagaBundles = await packSagas(sagas);
  const deployableFiles = await loadDeployables([
    ...(postgres ? ['--postgres'] : []),
    ...(mongodb ? ['--mongodb'] : []),
  ]);
  const filesOf = (name: DeployableName): Files =>
    new Map(Object.entries(deployableFiles[name]).map(([path, text]) => [path, Buffer.from(text)]));
  const buildDeployable = (
    name: DeployableName,
    extraFiles: Files = new Map(),
  ): ReturnType<typeof buildArtifacts> =>
    buildArtifacts(new Map([...filesOf(name), ...extraFiles]), name, out);
  const [functions, republisher, desk] = [
    buildDeployable('functions', sagaBundles),
    buildDeployable('republisher'),
    buildDeployable('desk'),
  ];
  const buildFiles = new Map([[TERRAFORM_STEP_FILE, await bundleTerraformStep()]]);
  if (config !== undefined) buildFiles.set(RESOLVED_FILE, encodeResolved(config, problems));
  if (project !== undefined)
    buildFiles
      .set(SERVICES_ARCHIVE, project.archive)
      .set(SERVICES_BUILD_VARIABLES, encodeJson(project.plan.variables));
  if (typeof config?.desk === 'object') buildFiles.set('desk.tar.gz', await packDeployable(filesOf('desk')));
  if (config?.republisher.platform === 'cloud-run' && config.republisher.image === undefined)
    buildFiles.set('republisher.tar.gz', await packDeployable(filesOf('republisher')));
  if (Object.values(config?.services ?? {}).some(({ url }) => url))
    buildFiles.set('proxy.tar.gz', await packDeployable(filesOf('proxy')));
  updateFolder(
    out,
    new Map([
      ...functions.files,
      ...republisher.files,
      ...desk.files,
      ...buildFiles,
      ...inFolder('modules', readFolder(assetPath('terraformModules'))),
      ['deploy/gcloud.sh', readFileSync(assetPath('gcloudScript'))],
      ...inFolder('deploy/gcloud', readFolder(assetPath('gcloudParts'))),
    ]),
  );
  return {
    deployables: { functions: functions.packaged, republisher: republisher.packaged, desk: desk.packaged },
    modules: join(out, 'modules'),
    script: join(out, 'deploy/gcloud.sh'),
    archives: [...buildFiles.keys()].flatMap((name) => (name.endsWith('.tar.gz') ? join(out, name) : [])),
    notes: project === undefined ? [] : describeProject(project, join(out, SERVICES_ARCHIVE)),
  };
}

const describeProject = (
  { archive, fileCount, withheld, local, plan, warnings }: ProjectArchive,
  path: string,
): readonly string[] => [
  `The services' source: ${relative('.', path)} (${fileCount} files, ${Math.ceil(archive.length / 1_024)} KB)`,
  `Build plan: ${plan.summary}`,
  ...warnings.map((warning) => `Warning: ${warning}`),
  ...(withheld.length === 0
    ? []
    : [`Left out as possible secrets or links to other folders: ${withheld.join(', ')}`]),
  ...(local.length === 0
    ? []
    : [
        `Left out because of their names or an ignore file: ${local.join(', ')}. To upload a file, add it to Git.`,
      ]),
];

async function packSagas(sagas: Readonly<Record<string, string>>): Promise<Files> {
  const files = new Map<string, Uint8Array>();
  for (const [name, source] of Object.entries(sagas)) {
    if (!existsSync(source)) throw new Error(`The saga module ${source} does not exist.`);
    files.set(name, await packDefinitions(source, { forZip: true }));
  }
  return files;
}

/** Maps the deployed file name (`SAGA_MODULE`) of each saga function's module to the absolute path of its source. */
export const sagaFiles = ({ path, functions }: Config): Record<string, string> =>
  Object.fromEntries(
    Object.entries(functions).flatMap(([name, functionConfig]) =>
      functionConfig.kind === 'saga'
        ? [[`sagas-${name}.js`, resolve(dirname(path), functionConfig.module)]]
        : [],
    ),
  );

type PackageOptions = Readonly<{
  config?: string;
  out: string;
  sagas?: string;
  postgres: boolean;
  mongodb: boolean;
}>;

/**
 * Runs the `package` command. The config file is optional, because only the Terraform module `stack`
 * needs it.
 */
export async function runPackage({ config, out, sagas, postgres, mongodb }: PackageOptions): Promise<number> {
  // Rejects an empty `--out`, as from an unset shell variable, because it would write the files into the current
  // folder.
  if (out === '') throw new Error('--out is empty. Name a folder, such as infra.');
  const loadedConfig = config !== undefined || existsSync(CONFIG_FILE) ? loadConfig(config) : undefined;
  const problems =
    loadedConfig === undefined
      ? []
      : [
          ...(await findDeploymentProblems(loadedConfig)),
          ...findPlaceholderAddresses(loadedConfig),
          ...findMissingMigration(loadedConfig),
        ];
  const { deployables, modules, script, archives, notes } = await writeDeployment({
    out: resolve(out),
    sagas: {
      ...(loadedConfig !== undefined && sagaFiles(loadedConfig)),
      ...(sagas !== undefined && { [DEFINITIONS_FILE]: resolve(sagas) }),
    },
    postgres: postgres || loadedConfig?.stores.postgres !== undefined,
    mongodb,
    config: loadedConfig,
    problems,
  });
  const lines = [
    ...Object.values(deployables).map(describeZip),
    ...archives.map((path) => `Source archive: ${relative('.', path)}`),
    ...notes,
    ...(loadedConfig === undefined
      ? []
      : [`Resolved config file: ${relative('.', join(out, RESOLVED_FILE))}`]),
    `Terraform modules: ${relative('.', modules)}`,
    `gcloud script: ${relative('.', script)}`,
  ];
  process.stdout.write(`${lines.join('\n')}\n`);
  // A function that is deployed by hand from these packages would otherwise show its error only when it starts.
  if (problems.length > 0)
    process.stderr.write(`\nCorrect the config file before you deploy it:\n${problems.join('\n')}\n`);
  return 0;
}
