/** The regions in which each API exists. */
import { firstParts, invalid, notFound, type Reply } from './call.ts';
import type { Request } from './cloud.ts';

const APP_ENGINE_REGIONS = `asia-east1 asia-east2 asia-northeast1 asia-northeast2 asia-northeast3 asia-south1
  asia-southeast1 asia-southeast2 australia-southeast1 europe-central2 europe-west1 europe-west2 europe-west3
  europe-west6 northamerica-northeast1 southamerica-east1 us-central1 us-east1 us-east4 us-west1 us-west2 us-west3
  us-west4`.split(/\s+/);
const TASKS_REGIONS = [
  ...APP_ENGINE_REGIONS,
  ...'asia-south2 me-central1 me-central2 northamerica-northeast2 us-south1'.split(' '),
];
/** A subset of Google's regions, which is enough for the tests. */
const ALL_REGIONS = [...TASKS_REGIONS, 'europe-north1', 'europe-west4', 'europe-west9'];

/** App Engine omits the trailing number of europe-west1 and us-central1. */
export const APP_ENGINE_LOCATIONS = APP_ENGINE_REGIONS.map((id) =>
  id.replace(/^(europe-west|us-central)1$/, '$1'),
);

/** Users report that asia-southeast3 has Firestore, but no Cloud Functions. */
export const FIRESTORE_LOCATIONS = [...ALL_REGIONS, 'asia-southeast3', 'eur3', 'nam5'];

const LOCATIONS: Readonly<Record<string, readonly string[]>> = {
  appengine: APP_ENGINE_LOCATIONS,
  cloudfunctions: ALL_REGIONS,
  cloudscheduler: TASKS_REGIONS,
  cloudtasks: TASKS_REGIONS,
  eventarc: FIRESTORE_LOCATIONS,
  firestore: FIRESTORE_LOCATIONS,
  run: ALL_REGIONS,
};

/** Serves ListLocations and GetLocation, and rejects every other call to a region that the API lacks. */
export function handleLocation({ api, path }: Request): Reply | undefined {
  const [, , collection, id, below] = path.split('/');
  const ids = LOCATIONS[api];
  if (collection !== 'locations' || ids === undefined || id === '-') return undefined;
  const describe = (locationId: string) => ({ name: `${firstParts(path, 3)}/${locationId}`, locationId });
  if (id === undefined) return [200, { locations: ids.map(describe) }];
  if (below === undefined) return ids.includes(id) ? [200, describe(id)] : notFound();
  return ids.includes(id)
    ? undefined
    : invalid(`Location '${id}' is not a valid location. Use ListLocations to list valid locations.`);
}
