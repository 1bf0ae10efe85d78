/**
 * Schedules daily backups of the database, which has the only copy of held messages, schedules and counters.
 *
 * A schedule is only ever added. Firestore allows one daily schedule per database, so a Terraform resource would
 * conflict with a schedule that an operator has created, and could later change or delete it.
 */
import type { Config } from '../config/index.ts';
import { GoogleError } from './google/google-errors.ts';
import type { GoogleProject } from './google/google-project.ts';
import { isUnreadyError, UNREADY_RETRIES } from './google/transient-errors.ts';

const RETENTION_DAYS = 7;

const schedulesOf = (google: GoogleProject, database: string): string =>
  `projects/${google.id}/databases/${database}/backupSchedules`;

async function hasDailySchedule(google: GoogleProject, database: string): Promise<boolean> {
  const schedules = await google.list<object>('firestore', schedulesOf(google, database), 'backupSchedules');
  return schedules?.some((schedule) => 'dailyRecurrence' in schedule) ?? false;
}

/** Returns the plan's line if the database needs a schedule. Without `google`, the project counts as empty. */
export async function planBackups(
  google: GoogleProject | undefined,
  { name, backups }: Config['database'],
): Promise<readonly string[]> {
  if (!backups) return [];
  // A failed read must not block a hotfix. `scheduleBackups` reads again, and reports the error.
  if (google && (await hasDailySchedule(google.forOptionalCalls(), name).catch(() => false))) return [];
  return [
    `  create  daily backups of the database ${name}, each kept and billed for ${RETENTION_DAYS} days (database.backups)`,
  ];
}

/** Adds a daily schedule, unless the database has one. Waits for a new database, which rejects its first calls. */
export async function scheduleBackups(google: GoogleProject, database: string): Promise<void> {
  await google.retry(
    async () => addDailySchedule(google, database),
    ({ message }) => (isUnreadyError(message) ? UNREADY_RETRIES : 0),
  );
}

async function addDailySchedule(google: GoogleProject, database: string): Promise<void> {
  if (await hasDailySchedule(google, database)) return;
  const schedule = { retention: `${RETENTION_DAYS * 86_400}s`, dailyRecurrence: {} };
  try {
    if (await google.request('POST', 'firestore', schedulesOf(google, database), schedule)) return;
  } catch (error) {
    // An attempt whose response was lost may have created the schedule.
    if (error instanceof GoogleError && (await hasDailySchedule(google, database))) return;
    throw error;
  }
  throw new Error(`The database ${database} was not found.`);
}

/** Returns the error to print if the database is left without its backups. The deployment itself is complete by then. */
export async function applyBackups(
  google: GoogleProject,
  { name, backups }: Config['database'],
): Promise<string | undefined> {
  try {
    if (backups) await scheduleBackups(google, name);
    return undefined;
  } catch (error) {
    return `The deployment was applied, but the daily backups of the database ${name} could not be scheduled. That needs roles/datastore.backupSchedulesAdmin or roles/datastore.owner. Deploy again with that role, or set \`database: { backups: false }\`.\n${(error as Error).message}`;
  }
}
