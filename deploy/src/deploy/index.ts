/**
 * The `pubsub-guarantees deploy` command. It checks the config, packages the code and plans the changes. Unless the
 * plan could lose messages, it then asks for confirmation, applies the plan and runs the `doctor` health checks.
 */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join, parse } from 'node:path';
import {
  checkConfig,
  type Config,
  configWarnings,
  deriveTopology,
  describeChangeObstacles,
  isRepublisherOnCloudRun,
  loadConfig,
} from '../config/index.ts';
import { sagaFiles, writeDeployment } from '../package/index.ts';
import { createWorkFolder } from '../work-folder.ts';
import { applyBackups, planBackups } from './backups.ts';
import { checkPlan } from './check-plan.ts';
import { findAdopter } from './plan/adoption.ts';
import { promptLine } from './prompt.ts';
import type { DeployResult, DeployProposal, DeployTarget } from './deployer.ts';
import { destroy } from './destroy.ts';
import { findReroutedDelays } from './dispatch-rules.ts';
import { type Doctor, runDoctor } from './doctor.ts';
import { findMissingAlertRecipient } from './preflight/alert-recipient.ts';
import { requireIsolatedEnvironment } from './preflight/environment-isolation.ts';
import { GCLOUD_DEPLOYER } from './gcloud/gcloud.ts';
import { describeAppCreation } from './gcloud/gcloud-app-steps.ts';
import { GcloudProject } from './gcloud/gcloud-project.ts';
import { GoogleProject } from './google/google-project.ts';
import { printPermitted, requireNoLoss } from './loss-refusal.ts';
import type { MessageLossRisk } from './losses.ts';
import { findPlaceholderAddresses } from './preflight/placeholder-addresses.ts';
import { runPreflight } from './preflight/preflight.ts';
import { checkRegion } from './regions.ts';
import { describeDeployment } from './report.ts';
import { storeDescription } from './stored-description.ts';
import {
  checkStores,
  describeMigration,
  describeStores,
  findMissingMigration,
  storePrerequisites,
} from './stores.ts';
import { findStrandedTasks, type ScanDelayedTopics } from './stranded-tasks.ts';
import { TERRAFORM_DEPLOYER } from './terraform/terraform.ts';
import { findWaitingWork } from './waiting-work.ts';
import { print, shortPath } from './run-tool.ts';

export type DeployOptions = Readonly<{
  config?: string;
  with: 'terraform' | 'gcloud';
  dryRun: boolean;
  yes: boolean;
  /** Removes the deployment instead. */
  destroy?: boolean;
  /** Builds every image, even if its source is unchanged. */
  rebuild?: boolean;
  /** The names passed to `--retire`. The user permits deleting these components, or replacing their subscriptions. */
  retire?: readonly string[];
  /** The names passed to `--accept`. The user permits the reported edits of these components. */
  accept?: readonly string[];
  /** The names passed to `--adopt`: subscribers, or the IDs of existing subscriptions. */
  adopt?: readonly string[];
  /** A file with the output of `terraform show -json`. With it, nothing is deployed. */
  checkPlan?: string;
  doctor: Doctor;
  scanDelayedTopics: ScanDelayedTopics;
}>;

export async function runDeploy(options: DeployOptions): Promise<number> {
  const retiredNames = splitNames(options.retire);
  const acceptedNames = splitNames(options.accept);
  const isDestroy = options.destroy === true;
  if (isDestroy && (retiredNames.length > 0 || options.checkPlan !== undefined)) {
    throw new Error('--destroy removes everything, so it cannot be combined with --retire or --check-plan.');
  }
  const adoptedNames = splitNames(options.adopt);
  const rebuild = options.rebuild === true;
  if ((rebuild || adoptedNames.length > 0) && (isDestroy || options.checkPlan !== undefined))
    throw new Error(
      `${rebuild ? '--rebuild' : '--adopt'} is part of a deployment, so it cannot be combined with --destroy or --check-plan.`,
    );
  if (options.checkPlan !== undefined) return checkPlan(options.checkPlan, retiredNames, acceptedNames);

  const deployer = options.with === 'gcloud' ? GCLOUD_DEPLOYER : TERRAFORM_DEPLOYER;
  const config = loadConfig(options.config);
  requireIsolatedEnvironment(config);
  deployer.check?.(config);
  const adoptedSubscriptions = adoptedNames.filter((name) => Object.hasOwn(config.subscriptions, name));
  const adopters = [
    ...new Set(
      adoptedNames
        .filter((name) => !adoptedSubscriptions.includes(name))
        .map((name) => findAdopter(config, name)),
    ),
  ];
  if (!isDestroy) {
    checkStores(config, options.with);
    await checkConfig(config);
  }
  const missingKeys = (['project', 'region'] as const).filter((key) => config[key] === undefined);
  const missingPrerequisites = [
    ...missingKeys.map(
      (key) =>
        `${shortPath(config.path)} does not set \`${key}\`. Add a line such as "${key}: ${EXAMPLE_VALUES[key]}".`,
    ),
    ...(deployer.hasCredentials() ? [] : [`No Google credentials were found. ${deployer.login}`]),
  ];
  // An offline dry run lists what is missing. Every other run stops.
  const isOffline =
    missingPrerequisites.length > 0 && options.dryRun && !isDestroy && adoptedNames.length === 0;
  if (!isDestroy)
    missingPrerequisites.push(
      ...findMissingAlertRecipient(config),
      ...findPlaceholderAddresses(config),
      ...findMissingMigration(config, options.with),
    );
  if (missingPrerequisites.length > 0 && !isOffline) throw new Error(missingPrerequisites.join('\n'));
  if (isDestroy)
    return destroy(deployer, createTarget(config, false), options.dryRun, acceptedNames, (project) =>
      connect(options, project),
    );
  if (!options.dryRun && !options.yes && !process.stdin.isTTY) {
    throw new Error(
      'There is no terminal to confirm the plan. Add --yes to apply it, or --dry-run to only show it.',
    );
  }

  const target = {
    ...createTarget(config, isOffline),
    dryRun: options.dryRun,
    adopters,
    adoptedSubscriptions,
    rebuild,
  };
  const warnings = target.offline
    ? []
    : await runPreflight(connect(options, target.config.project), target.config);
  const proposal = await deployer.propose(target).catch((error: unknown) => {
    // A warning, such as a missing permission, may explain the error.
    for (const warning of warnings) print(warning);
    throw error;
  });
  const google = target.offline ? undefined : connect(options, target.config.project);
  const losses = google && [
    ...proposal.losses,
    ...(await findWaitingWork(google, target.config, proposal.losses)),
    ...(await findStrandedTasks(
      google,
      target.config,
      proposal.losses,
      retiredNames,
      options.scanDelayedTopics,
    )),
    ...(await findReroutedDelays(google, config)),
  ];
  const acceptedLosses = losses
    ? requireNoLoss(losses, withoutResumed(retiredNames, proposal), acceptedNames)
    : [];
  const summary = [...proposal.summary, ...(await planBackups(google, config.database))];
  printPlan(target, { ...proposal, summary }, acceptedLosses);
  for (const warning of [...configWarnings(config), ...warnings]) print(`\n${warning}`);
  if (rebuild && options.with === 'gcloud') print('\n--rebuild has no effect with gcloud.');
  if (options.dryRun) {
    if (!target.offline) await proposal.check?.();
    print('\nDry run: nothing was changed.');
    if (target.offline)
      await printNextSteps(target.config, APP_ADVICE[options.with](config), missingPrerequisites);
    // With credentials, the exit code is that of a real run, which needs the missing keys.
    return target.offline && deployer.hasCredentials() ? 1 : 0;
  }
  if (!options.yes && summary.length > 0 && !(await confirmPlan(target.config.project))) {
    print('Cancelled. Nothing was changed.');
    return 1;
  }
  return verifyAndReportDeployment(await proposal.apply(), target, options);
}

/** An option can be repeated, or list names with commas. A pipeline passes an empty value if it has no name. */
const splitNames = (values: readonly string[] = []): readonly string[] =>
  values.flatMap((names) => names.split(',').map((name) => name.trim())).filter((name) => name !== '');

/** The command of an interrupted run still works, although its `--retire` has nothing left to permit. */
const withoutResumed = (
  retiredNames: readonly string[],
  { interrupted = [], losses }: DeployProposal,
): readonly string[] =>
  retiredNames.filter(
    (name) =>
      !interrupted.includes(name) || losses.some((loss) => loss.name === name && loss.option !== 'accept'),
  );

const connect = (options: DeployOptions, project: string): GoogleProject =>
  options.with === 'gcloud' ? new GcloudProject(project).restClient() : new GoogleProject(project);

const EXAMPLE_VALUES = { project: 'my-shop', region: 'europe-west1' } as const;

function createTarget(config: Config, isOffline: boolean): DeployTarget {
  // `deriveTopology` supplies placeholder values if the config has no project or region.
  const { project, region } = deriveTopology(config);
  const folder = join(createWorkFolder(config), 'deploy', parse(config.path).name);
  mkdirSync(folder, { recursive: true });
  return {
    config: { ...config, project, region },
    folder,
    offline: isOffline,
    writePackages: async () => {
      print('Packaging…');
      const packagesFolder = join(folder, 'packages');
      rmSync(packagesFolder, { recursive: true, force: true });
      const { modules, script, notes } = await writeDeployment({
        out: packagesFolder,
        sagas: sagaFiles(config),
        postgres: config.stores.postgres !== undefined,
        config,
      });
      for (const note of notes) print(note);
      return { folder: packagesFolder, modules, script };
    },
  };
}

function printPlan(
  { config, offline }: DeployTarget,
  { summary, details, notes = [] }: DeployProposal,
  acceptedLosses: readonly MessageLossRisk[],
): void {
  const location = `${config.project} in ${config.region}`;
  print(
    offline
      ? `\nPlan for an EMPTY project (${location}). Google was not contacted, so it is not compared with any deployment.`
      : `\nPlan for ${location}:`,
  );
  print(summary.length === 0 ? '  No changes.' : summary.join('\n'));
  print(`Full plan: ${shortPath(details)}`);
  printPermitted(acceptedLosses);
  for (const note of [...notes, ...describeChangeObstacles(config), ...describeStores(config)])
    print(`\n${note}`);
}

const APP_ADVICE = {
  terraform: () => 'add "republisher: { createApp: true }"',
  gcloud: describeAppCreation,
} as const;

async function printNextSteps(
  config: DeployTarget['config'],
  appAdvice: string,
  missingPrerequisites: readonly string[],
): Promise<void> {
  const { createApp } = config.republisher;
  const steps = [...missingPrerequisites, ...storePrerequisites(config)];
  // The built-in region lists may be outdated, so an offline plan only warns about an unsupported region.
  await checkRegion(config).catch((error: unknown) => steps.push((error as Error).message));
  if (deriveTopology(config).republisher !== undefined && !createApp && !isRepublisherOnCloudRun(config)) {
    steps.push(
      `Delayed messages need an App Engine app. The app and its region are permanent. If the project has none, ${appAdvice}. With Terraform, "republisher: { platform: cloud-run }" needs no app.`,
    );
  }
  print(['\nBefore you deploy:', ...steps.map((step) => `  - ${step}`)].join('\n'));
}

const confirmPlan = async (project: string): Promise<boolean> =>
  /^y(es)?$/i.test(await promptLine(`\nApply this plan to ${project}? [y/N] `));

async function verifyAndReportDeployment(
  deployResult: DeployResult,
  { config, folder }: DeployTarget,
  options: DeployOptions,
): Promise<number> {
  const descriptionFile = join(folder, 'guarantees.json');
  const environmentFile = join(folder, 'environment.json');
  writeFileSync(environmentFile, `${JSON.stringify(deployResult.environment, null, 2)}\n`);
  const migration = describeMigration(config, deployResult.secrets);
  for (const line of migration) print(line);
  const google = connect(options, config.project);
  const deskConfig = await storeDescription(google, config, deployResult.description, descriptionFile);
  const backupError = await applyBackups(google, config.database);
  const doctorExitCode = await runDoctor(
    options.doctor,
    descriptionFile,
    google,
    migration.length > 0,
    deskConfig,
  );
  for (const line of describeDeployment(config, deployResult)) print(line);
  print(`\nThe variables for your own code are in ${shortPath(environmentFile)}`);
  if (doctorExitCode !== 0)
    print('\nThe deployment was applied, but the doctor did not pass. See its report above.');
  if (backupError === undefined) return doctorExitCode;
  print(`\n${backupError}`);
  return 1;
}
