/** Stops the republisher from replacing a user's own App Engine service, and deletes the republisher's old versions. */
import { basename } from 'node:path';
import type { DeployTarget } from '../deployer.ts';
import type { GoogleProject } from '../google/google-project.ts';
import { DEPLOYMENT_LABEL, plannedCreations, type Plan } from './plan.ts';
import { regionOfLocation } from '../regions.ts';

type AppEngineVersion = Readonly<{
  id: string;
  createTime?: string;
  envVariables?: Readonly<Record<string, string>>;
}>;
type AppEngineService = Readonly<{ split?: Readonly<{ allocations?: Readonly<Record<string, number>> }> }>;

/** The number of idle versions to keep for rollback. An app may have 210 versions in total. */
const RETAINED_IDLE_VERSIONS = 4;

/**
 * Recognizes a republisher version by two environment variables that every release requires. The `doctor` command and
 * the gcloud script use the same rule.
 */
const isRepublisher = ({ envVariables: variables = {} }: Pick<AppEngineVersion, 'envVariables'>): boolean =>
  'ALLOWED_TOPICS' in variables && 'DEAD_LETTER_TOPIC' in variables;

/**
 * Matches a republisher, or the placeholder (`PUBSUB_GUARANTEES_STUB`) in a new app's default service.
 */
export const isToolkitVersion = (version: Pick<AppEngineVersion, 'envVariables'>): boolean =>
  isRepublisher(version) || version.envVariables?.['PUBSUB_GUARANTEES_STUB'] !== undefined;

const servicePath = (google: GoogleProject, service: string): string =>
  `apps/${google.id}/services/${service}`;

/** Both lists are empty if the service does not exist. */
async function readVersions(
  google: GoogleProject,
  service: string,
): Promise<Readonly<Record<'serving' | 'idle', readonly AppEngineVersion[]>>> {
  const path = servicePath(google, service);
  const [serviceInfo, versions = []] = await Promise.all([
    google.get<AppEngineService>('appengine', path),
    google.list<AppEngineVersion>('appengine', `${path}/versions?view=FULL`, 'versions'),
  ]);
  const hasTraffic = ({ id }: AppEngineVersion) => (serviceInfo?.split?.allocations?.[id] ?? 0) > 0;
  return { serving: versions.filter(hasTraffic), idle: versions.filter((each) => !hasTraffic(each)) };
}

export const servesRepublisher = async (google: GoogleProject, service: string): Promise<boolean> =>
  (await readVersions(google, service)).serving.some(isRepublisher);

/**
 * Throws if the Terraform plan needs an App Engine app that the project does not have, or would redirect traffic away
 * from the user's own service.
 */
export async function checkAppEngine(
  google: GoogleProject,
  config: DeployTarget['config'],
  plan: Plan,
): Promise<void> {
  const isMovingTraffic = (plan.resource_changes ?? []).some(
    ({ type, change: { actions } }) =>
      type === 'google_app_engine_service_split_traffic' &&
      (actions.includes('create') || actions.includes('update')),
  );
  if (!isMovingTraffic || plannedCreations(plan, 'google_app_engine_application').length > 0) return;
  const { project, region, republisher } = config;
  const configError = (problem: string) => new Error(`${config.locate(['republisher'])}: ${problem}`);
  const cloudRunHint = 'set `republisher: { platform: cloud-run }` to use Cloud Run';
  const app = await google.get<{ locationId: string }>('appengine', `apps/${project}`);
  if (app === undefined) {
    throw configError(
      (await google.explainDisabled('appengine')) ??
        `delayed messages need an App Engine app, but ${project} has none or appengine.googleapis.com is disabled. Either ${cloudRunHint}, or set \`republisher: { createApp: true }\` (the app and its region are permanent).`,
    );
  }
  const location = regionOfLocation(app.locationId);
  if (location !== region) {
    throw configError(
      `the App Engine app is in ${location}. Set \`region: ${location}\`, or ${cloudRunHint}.`,
    );
  }
  const { serving } = await readVersions(google, republisher.service);
  if (await hasOtherRepublisher(google, config, serving)) {
    throw configError(
      `the App Engine service "${republisher.service}" is the republisher of another deployment. Set \`republisher.service\` to an unused name.`,
    );
  }
  const foreignVersion = serving.find((each) => !isToolkitVersion(each));
  if (foreignVersion !== undefined) {
    throw configError(
      `the App Engine service "${republisher.service}" serves the version "${foreignVersion.id}", which is not a republisher. Deploying would take its traffic. Set \`republisher.service\` to an unused name.`,
    );
  }
  const isCreatingDefaultService = plannedCreations(plan, 'google_app_engine_standard_app_version').some(
    ({ change }) => change.after?.['service'] === 'default',
  );
  if (
    !isCreatingDefaultService &&
    (await google.get('appengine', servicePath(google, 'default'))) === undefined
  ) {
    throw configError(
      'the first App Engine service must be "default". Set `republisher: { service: default }`.',
    );
  }
}

/**
 * Whether `versions` has the republisher of another deployment. `--destroy` cannot delete the
 * service `default`, so a version counts only while its dead-letter topic exists.
 */
async function hasOtherRepublisher(
  google: GoogleProject,
  { deployment }: DeployTarget['config'],
  versions: readonly AppEngineVersion[],
): Promise<boolean> {
  for (const { envVariables: variables = {} } of versions.filter(isRepublisher)) {
    const path = `projects/${google.id}/topics/${basename(variables['DEAD_LETTER_TOPIC'] ?? '')}`;
    const topic = await google.get<{ labels?: Readonly<Record<string, string>> }>('pubsub', path);
    if (topic !== undefined && topic.labels?.[DEPLOYMENT_LABEL] !== deployment) return true;
  }
  return false;
}

/** Returns the number of deleted versions. */
export async function deleteOldVersions(google: GoogleProject, service: string): Promise<number> {
  const oldVersions = (await readVersions(google, service)).idle
    .filter(isRepublisher)
    .toSorted((a, b) => Date.parse(b.createTime ?? '') - Date.parse(a.createTime ?? ''))
    .slice(RETAINED_IDLE_VERSIONS);
  for (const { id } of oldVersions) {
    await google.change('DELETE', 'appengine', `${servicePath(google, service)}/versions/${id}`);
  }
  return oldVersions.length;
}

/**
 * Returns false for the `default` service, which App Engine cannot delete, and for a service that has a version of the
 * user's own code.
 */
export async function canDeleteService(google: GoogleProject, service: string): Promise<boolean> {
  if (service === 'default') return false;
  const { serving, idle } = await readVersions(google, service);
  return [...serving, ...idle].every(isRepublisher);
}

export const deleteService = async (google: GoogleProject, service: string): Promise<void> =>
  google.change('DELETE', 'appengine', servicePath(google, service));
