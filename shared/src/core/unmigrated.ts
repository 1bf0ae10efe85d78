/**
 * Detects data in the first release's format that `pubsub-guarantees upgrade` has not migrated yet. The current queries
 * do not select that data, so without a check it would be ignored silently.
 *
 * An adapter attaches its check to the store under a symbol. The check is then not part of the store's port, and it
 * survives a wrapper that spreads the store.
 */
import type { Clock } from './clock.ts';
import { codeOf, ConfigError, textOf } from './errors.ts';
import type { Log } from './log.ts';

/** Resolves to the error that describes the unmigrated data, if there is any. Rejects if the store cannot be read. */
export type MigrationCheck = (consumer: string) => Promise<ConfigError | undefined>;

const MIGRATION_CHECK_KEY = Symbol('migration check');
const RECHECK_INTERVAL_MS = 60_000;

const UPGRADE_ADVICE = 'Run "pubsub-guarantees upgrade" (see docs/upgrades.md).';

export const notMigratedError = (dataDescription: string): ConfigError =>
  new ConfigError(
    'STORE_NOT_MIGRATED',
    `Found ${dataDescription} in the format of an earlier release. ${UPGRADE_ADVICE}`,
  );

/** For the error about a document whose version is not `currentVersion`. Names the command if the version is older. */
export function describeVersion(storedVersion: unknown, currentVersion: number): string {
  const text = `format version ${String(storedVersion)}, but this release reads version ${currentVersion}`;
  return typeof storedVersion === 'number' && storedVersion < currentVersion
    ? `${text}. ${UPGRADE_ADVICE}`
    : text;
}

export const withMigrationCheck = <Store extends object>(check: MigrationCheck, store: Store): Store => ({
  ...store,
  [MIGRATION_CHECK_KEY]: check,
});

/** Runs the store's check. A store without a check has no earlier format. */
export async function findUnmigrated(store: object, consumer = ''): Promise<ConfigError | undefined> {
  return (store as { [MIGRATION_CHECK_KEY]?: MigrationCheck })[MIGRATION_CHECK_KEY]?.(consumer);
}

/**
 * Limits the reads of `check`. Concurrent callers share one run. A clean result is kept for good, a finding is kept for
 * a minute, and a failure is not kept.
 */
export function cacheCheck(clock: Clock, check: MigrationCheck): MigrationCheck {
  const checksByConsumer = new Map<string, { result: ReturnType<MigrationCheck>; expiresAt: number }>();
  return async (consumer) => {
    const cachedCheck = checksByConsumer.get(consumer);
    if (cachedCheck !== undefined && clock.monotonic() < cachedCheck.expiresAt) return cachedCheck.result;
    const checkRun = { result: check(consumer), expiresAt: Infinity };
    checksByConsumer.set(consumer, checkRun);
    try {
      const migrationError = await checkRun.result;
      if (migrationError !== undefined) checkRun.expiresAt = clock.monotonic() + RECHECK_INTERVAL_MS;
      return migrationError;
    } catch (error) {
      checksByConsumer.delete(consumer);
      throw error;
    }
  };
}

/** A cached finding is logged once, so a relay that polls every few seconds logs one line a minute. */
const loggedMigrationErrors = new WeakSet<ConfigError>();

/** For sweeps. Never rejects, because the sweep's work on current data must continue. */
export async function logUnmigrated(store: object, log: Log, consumer?: string): Promise<void> {
  try {
    const migrationError = await findUnmigrated(store, consumer);
    if (migrationError === undefined || loggedMigrationErrors.has(migrationError)) return;
    loggedMigrationErrors.add(migrationError);
    log.error('Stored data needs an upgrade.', {
      event: 'deployment_fault',
      code: migrationError.code,
      error: migrationError.message,
    });
  } catch (error) {
    const fields = { code: codeOf(error), error: textOf(error) };
    log.warn('Could not check for unmigrated data. The next sweep tries again.', fields);
  }
}
