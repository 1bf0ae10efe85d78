/**
 * Validates a topic's storage regions and encryption key. The emulator stores and returns these settings, but they have
 * no effect, because it has no regions and does not encrypt.
 */
import { invalidArgument } from '../edge/status.ts';
import type { StoragePolicy } from './wire.ts';

/** Matches region names such as `europe-west1` and `northamerica-northeast2`. */
const REGION = /^[a-z]+-[a-z]+\d+$/;
const KEY = /^projects\/[^/]+\/locations\/[^/]+\/keyRings\/[^/]+\/cryptoKeys\/[^/]+$/;

/**
 * Throws INVALID_ARGUMENT for a malformed region or an empty list: "An empty list […] is not a valid configuration"
 * (pubsub.proto).
 */
export function storagePolicy(given: StoragePolicy | null): StoragePolicy | null {
  if (given === null) return null;
  const { allowedPersistenceRegions: regions, enforceInTransit = false } = given;
  if (regions.length === 0) {
    throw invalidArgument('Invalid message_storage_policy: allowed_persistence_regions must not be empty.');
  }
  const unknown = regions.find((region) => !REGION.test(region));
  if (unknown !== undefined) {
    throw invalidArgument(`Invalid message_storage_policy: ${unknown} is not a Google Cloud region.`);
  }
  return { allowedPersistenceRegions: [...regions], enforceInTransit };
}

/** Throws INVALID_ARGUMENT unless the value is empty or a well-formed KMS key name. */
export function kmsKeyName(given: string): string {
  if (given === '' || KEY.test(given)) return given;
  throw invalidArgument(
    `Invalid kms_key_name: ${given}. The expected format is projects/*/locations/*/keyRings/*/cryptoKeys/*.`,
  );
}
