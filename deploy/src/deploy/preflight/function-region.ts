/**
 * Stops a deployment whose region lacks Cloud Functions. Only Google's own list can refuse a region, because Google's
 * documentation names regions that the API rejects, and a built-in list would go out of date.
 */
import { basename } from 'node:path';
import type { DeployTarget } from '../deployer.ts';
import { GoogleError, retriesForCall } from '../google/google-errors.ts';
import type { GoogleProject } from '../google/google-project.ts';
import { nearestRegions, TASKS_REGIONS, usableRegions } from '../regions.ts';
import { print } from '../run-tool.ts';
import type { Check } from './preflight-check.ts';

type Config = DeployTarget['config'];

const API = 'cloudfunctions.googleapis.com';
/** A newly enabled API gets two minutes to start. */
const MAX_RETRIES = 5;

const needsFunctions = ({ functions, desk }: Config): boolean =>
  Object.keys(functions).length > 0 || desk !== false;

/** Every region with Cloud Tasks has long had Cloud Functions, so a new project there does not wait for the list. */
const isInDoubt = ({ region }: Config): boolean => !TASKS_REGIONS.includes(region);

const pathOf = ({ id }: GoogleProject): string => `projects/${id}/locations`;

/** Returns undefined if the API is disabled. */
const listRegions = async (google: GoogleProject): Promise<readonly string[] | undefined> =>
  (await google.list<{ name: string }>('cloudfunctions', pathOf(google), 'locations'))?.map(({ name }) =>
    basename(name),
  );

/** Returns undefined if `regions` has the file's region. An empty list proves nothing. */
function describeMissingRegion(config: Config, regions: readonly string[]): string | undefined {
  const { region, functions } = config;
  if (regions.length === 0 || regions.includes(region)) return undefined;
  const usable = usableRegions(config, regions);
  const advice = usable.length > 0 ? `Use one of: ${nearestRegions(region, usable).join(', ')}.` : '';
  const problem = `Cloud Functions, which Google does not offer to this project in ${region}.`;
  if (Object.keys(functions).length > 0) return `this file needs ${problem} ${advice}`.trim();
  const alternative =
    usableRegions(config, [region]).length > 0
      ? 'To stay in this region, set `desk: false`, and pull the dead letters from the subscriptions NAME-dead-letters.'
      : '';
  return [`Desk's worker, which stores dead letters, needs ${problem}`, advice, alternative]
    .filter(Boolean)
    .join(' ');
}

export function functionRegionChecks(config: Config): readonly Check[] {
  const subject = `whether ${config.region} has Cloud Functions`;
  const run: Check['run'] = async (google) => {
    const regions = await listRegions(google);
    if (regions === undefined)
      return isInDoubt(config)
        ? { text: `cannot check ${subject} yet. The deployment enables ${API} and checks that first.` }
        : undefined;
    const text = describeMissingRegion(config, regions);
    return text === undefined ? undefined : { text, isCertain: true };
  };
  return needsFunctions(config) ? [{ keys: ['region'], subject, run }] : [];
}

/**
 * Completes the check in a new project, which lists no regions until the API is enabled. Call it after the user has
 * confirmed the plan, and before any other change. Throws only if Google's list lacks the region.
 */
export async function confirmFunctionRegion(google: GoogleProject, config: Config): Promise<void> {
  if (!needsFunctions(config) || !isInDoubt(config)) return;
  const regions = await enableAndListRegions(google).catch((error: Error) => {
    print(`Warning: cannot check whether ${config.region} has Cloud Functions. ${error.message}`);
    return [];
  });
  const problem = describeMissingRegion(config, regions);
  if (problem !== undefined) throw new Error(`${config.locate(['region'])}: ${problem}`);
}

async function enableAndListRegions(google: GoogleProject): Promise<readonly string[]> {
  const regions = await listRegions(google.forOptionalCalls());
  if (regions !== undefined) return regions;
  print(`Enabling ${API} to check the region…`);
  await google.change('POST', 'serviceusage', `projects/${google.id}/services:batchEnable`, {
    serviceIds: [API],
  });
  await google.retry(
    async () => google.send('GET', 'cloudfunctions', pathOf(google)),
    (error) =>
      error instanceof GoogleError && error.disabled
        ? MAX_RETRIES
        : Math.min(retriesForCall(error), MAX_RETRIES),
  );
  return (await listRegions(google.forOptionalCalls())) ?? [];
}
