/**
 * Rejects a region that lacks a Google service that the deployment needs. preflight/function-region.ts checks Cloud
 * Functions. Firestore is not checked, because it is available in more regions than the checked services.
 */
import { deriveTopology, isRepublisherOnCloudRun } from '../config/index.ts';
import type { DeployTarget } from './deployer.ts';

export type RegionalApi = 'appengine' | 'cloudscheduler' | 'cloudtasks';

/** Returns the location IDs that Google lists for an API, or undefined if the API is disabled. */
export type ListLocations = (api: RegionalApi) => Promise<readonly string[] | undefined>;

const numberedRegions = (area: string, ...numbers: readonly number[]): readonly string[] =>
  numbers.map((number) => `${area}${number}`);

/** The regions that have App Engine: https://cloud.google.com/appengine/docs/standard/locations */
const APP_ENGINE_REGIONS: readonly string[] = [
  ...numberedRegions('asia-east', 1, 2),
  ...numberedRegions('asia-northeast', 1, 2, 3),
  'asia-south1',
  ...numberedRegions('asia-southeast', 1, 2),
  'australia-southeast1',
  'europe-central2',
  ...numberedRegions('europe-west', 1, 2, 3, 6),
  'northamerica-northeast1',
  'southamerica-east1',
  'us-central1',
  ...numberedRegions('us-east', 1, 4),
  ...numberedRegions('us-west', 1, 2, 3, 4),
];

/** The regions that have Cloud Tasks: https://cloud.google.com/tasks/docs/locations */
export const TASKS_REGIONS: readonly string[] = [
  ...APP_ENGINE_REGIONS,
  'asia-south2',
  ...numberedRegions('me-central', 1, 2),
  'northamerica-northeast2',
  'us-south1',
];

/**
 * The regions that have Cloud Scheduler: https://cloud.google.com/scheduler/docs/locations
 * In any other region, Desk's worker is deployed without its sweep.
 */
export const SCHEDULER_REGIONS: readonly string[] = [
  ...TASKS_REGIONS,
  'asia-southeast3',
  ...numberedRegions('europe-west', 4, 8, 9, 12),
  'me-west1',
];

/** Converts an App Engine location to a region name. App Engine omits the final 1 from europe-west1 and us-central1. */
export const regionOfLocation = (location: string): string =>
  location.replace(/^(europe-west|us-central)$/, '$&1');

type RegionalService = Readonly<{ api: RegionalApi; title: string; regions: readonly string[] }>;

function neededServices(config: DeployTarget['config']): readonly RegionalService[] {
  const { functions, queues, republisher, services: programs } = deriveTopology(config);
  const services: RegionalService[] = [];
  if (queues.delay !== undefined || queues.wake !== undefined) {
    services.push({ api: 'cloudtasks', title: 'Cloud Tasks', regions: TASKS_REGIONS });
  }
  if (republisher !== undefined && !isRepublisherOnCloudRun(config)) {
    services.push({ api: 'appengine', title: 'App Engine', regions: APP_ENGINE_REGIONS });
  }
  const hasSweeps = functions.some(
    ({ kind, outboxTopics }) => kind !== 'dedup' || outboxTopics !== undefined,
  );
  if (hasSweeps || programs.some(({ endpoint }) => endpoint !== undefined)) {
    services.push({ api: 'cloudscheduler', title: 'Cloud Scheduler', regions: SCHEDULER_REGIONS });
  }
  return services;
}

/** Returns the `candidates` that the built-in lists have for every service that the file needs. */
export function usableRegions(
  config: DeployTarget['config'],
  candidates: readonly string[],
): readonly string[] {
  const services = neededServices(config);
  return candidates.filter((each) => services.every(({ regions }) => regions.includes(each)));
}

/** Returns the `candidates` on the same continent as `region`, or all of them if it has none. */
export function nearestRegions(region: string, candidates: readonly string[]): readonly string[] {
  const nearby = candidates.filter((each) => each.split('-')[0] === region.split('-')[0]);
  return (nearby.length > 0 ? nearby : candidates).toSorted();
}

/**
 * Throws if the region lacks a required service. It uses built-in region lists, because a new project cannot list
 * locations while its APIs are disabled. A region that is missing from these lists is accepted if the service's API is
 * enabled and lists it.
 */
export async function checkRegion(
  config: DeployTarget['config'],
  listLocations: ListLocations = async () => undefined,
): Promise<void> {
  const { project, region } = config;
  const services = neededServices(config);
  const missingServices: RegionalService[] = [];
  for (const service of services.filter(({ regions }) => !regions.includes(region))) {
    const liveLocations = (await listLocations(service.api)) ?? [];
    if (!liveLocations.map(regionOfLocation).includes(region)) missingServices.push(service);
  }
  if (missingServices.length === 0) return;
  const suggestions = nearestRegions(region, usableRegions(config, SCHEDULER_REGIONS));
  const serviceTitles = new Intl.ListFormat('en').format(missingServices.map(({ title }) => title));
  const apis = missingServices.map(({ api }) => `${api}.googleapis.com`).join(' ');
  const alternative = missingServices.every(({ api }) => api === 'appengine')
    ? ' Or deploy with Terraform and "republisher: { platform: cloud-run }".'
    : '';
  throw new Error(
    `${config.locate(['region'])}: this file needs ${serviceTitles}, which ${region} does not have. Use one of: ${suggestions.join(', ')}.${alternative}\n` +
      `If Google has added the region recently, enable the APIs so that deploy can ask them: gcloud services enable ${apis} --project=${project}`,
  );
}
