/**
 * Converts a seed's `expirationPeriod` to Google's `expirationPolicy`. The value is `never` or a duration, as in
 * gcloud's `--expiration-period`. The server checks the minimum.
 */
import { parseDuration } from '../../../shared/src/input/index.ts';
import { type Options, type Path, type FormatLocation, SeedError } from './seed-parts.ts';

/**
 * Returns the options with the period replaced by a policy. Throws SeedError if the period is invalid or a policy is
 * also set.
 */
export function withExpirationPolicy(
  { expirationPeriod, ...options }: Options,
  path: Path,
  locate: FormatLocation,
): Options {
  // Null means that the field is absent, as in all of Google's JSON.
  if (expirationPeriod === undefined || expirationPeriod === null) return options;
  if (options['expirationPolicy'] !== undefined && options['expirationPolicy'] !== null) {
    throw new SeedError(
      locate(path),
      'expirationPeriod and expirationPolicy are both set. Expected: only one of them.',
    );
  }
  if (expirationPeriod === 'never') return { ...options, expirationPolicy: {} };
  const milliseconds = parseDuration(expirationPeriod);
  if (milliseconds === undefined || milliseconds % 1_000 !== 0) {
    const expectedFormat = 'never, or a duration such as 45d (an integer followed by s, m, h or d)';
    const quotedPeriod = JSON.stringify(expirationPeriod);
    throw new SeedError(
      locate([...path, 'expirationPeriod']),
      `${quotedPeriod} is not a valid period. Expected: ${expectedFormat}.`,
    );
  }
  return { ...options, expirationPolicy: { ttl: `${milliseconds / 1_000}s` } };
}
