/**
 * Validates a topic's storage regions and encryption key. The emulator stores and returns these settings, but they have
 * no effect, because it has no regions and does not encrypt.
 */
import { invalidArgument } from '../../edge/status.ts';
import type { StoragePolicy } from '../wire.ts';

/** Matches region names such as `europe-west1` and `northamerica-northeast2`. */
const REGION_PATTERN = /^[a-z]+-[a-z]+\d+$/;
const KMS_KEY_PATTERN = /^projects\/[^/]+\/locations\/[^/]+\/keyRings\/[^/]+\/cryptoKeys\/[^/]+$/;

/**
 * Throws INVALID_ARGUMENT for a malformed region or an empty list: "An empty list […] is not a valid configuration"
 * (pubsub.proto).
 */
export function parseStoragePolicy(policy: StoragePolicy | null): StoragePolicy | null {
  if (policy === null) return null;
  const { allowedPersistenceRegions: regions, enforceInTransit = false } = policy;
  if (regions.length === 0) {
    throw invalidArgument('Invalid message_storage_policy: allowed_persistence_regions must not be empty.');
  }
  const invalidRegion = regions.find((region) => !REGION_PATTERN.test(region));
  if (invalidRegion !== undefined) {
    throw invalidArgument(`Invalid message_storage_policy: ${invalidRegion} is not a Google Cloud region.`);
  }
  return { allowedPersistenceRegions: [...regions], enforceInTransit };
}

/** Throws INVALID_ARGUMENT unless the value is empty or a well-formed KMS key name. */
export function parseKmsKeyName(keyName: string): string {
  if (keyName === '' || KMS_KEY_PATTERN.test(keyName)) return keyName;
  throw invalidArgument(
    `Invalid kms_key_name: ${keyName}. The expected format is projects/*/locations/*/keyRings/*/cryptoKeys/*.`,
  );
}
