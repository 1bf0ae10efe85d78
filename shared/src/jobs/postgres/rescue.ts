/**
 * Promotes due jobs and rescues jobs whose lease has expired.
 *
 * Workers cannot renew while the database is down, so leases are not judged during a grace period after a server has
 * become the primary. After a restart, the period begins at the server's start time. A promoted standby has been up for
 * much longer, and Postgres does not record the time of a promotion. Its period begins when this store first sees the
 * new timeline, unless a backlog sample proves that the promotion is older. None of this needs a privilege.
 */
import { jsonOf } from '../../postgres/connection.ts';
import type { Schema } from '../../postgres/schema.ts';
import { isRetryable } from '../../postgres/errors.ts';
import { CRASHED_ERROR } from '../decide.ts';
import { MAX_CRASHES } from '../job.ts';
import type { JobStore } from '../job-store.ts';
import { promoteStatement, rescueStatement } from './statements.ts';

type PrimaryStatus = Readonly<{
  timeline: string;
  nowMs: number;
  /** The server was promoted, and no sample that it took itself is older than the grace period. */
  mayBeNew: boolean;
  hasExpiredLeases: boolean;
}>;

/**
 * `$1`: the grace period in milliseconds. A WAL file's name begins with its timeline. A sample's time is truncated to
 * the minute, and a sample that is later than the last replayed commit was taken on this server.
 */
const primaryStatusStatement = (schema: string): string => `
  select json_build_object('timeline', w.timeline, 'nowMs', date_part('epoch', statement_timestamp()) * 1000,
    'mayBeNew', w.timeline <> '00000001' and pg_last_wal_replay_lsn() is not null and not exists (
      select from ${schema}.job_sample m where m.at > greatest(pg_last_xact_replay_timestamp(), pg_postmaster_start_time())
        and m.at < statement_timestamp() - interval '1 minute' - $1::float8 * interval '1 ms'),
    'hasExpiredLeases', exists (
      select from ${schema}.job t where t.state = 1 and t.lease_until < statement_timestamp()))::text as answer
  from (select left(pg_walfile_name(pg_current_wal_lsn()), 8) as timeline) w`;

/** A rejected timeline check is retried about every ten minutes, so that it does not flood the server's log. */
const PASSES_BETWEEN_TIMELINE_RETRIES = 600;

export function createRescue(
  schema: string,
  { query, version }: Schema,
  graceMs: number,
): JobStore<unknown>['rescue'] {
  let firstStatusOfTimeline: PrimaryStatus | undefined;
  let passesToSkip = 0;

  const shouldRescueLeases = async (): Promise<boolean> => {
    passesToSkip -= 1;
    if (passesToSkip >= 0) return true;
    let primaryStatus: PrimaryStatus;
    try {
      const [row] = await query('a timeline check', primaryStatusStatement(schema), [graceMs]);
      primaryStatus = jsonOf<PrimaryStatus>(row, 'answer');
    } catch (error) {
      if (isRetryable(error)) throw error;
      // This service withholds the WAL functions. The rescue statement still checks the server's start time.
      passesToSkip = PASSES_BETWEEN_TIMELINE_RETRIES;
      return true;
    }
    if (firstStatusOfTimeline?.timeline !== primaryStatus.timeline) firstStatusOfTimeline = primaryStatus;
    const isInGrace = primaryStatus.mayBeNew && primaryStatus.nowMs - firstStatusOfTimeline.nowMs < graceMs;
    return primaryStatus.hasExpiredLeases && !isInGrace;
  };

  return async (limit, { judgeLeases = true, onDead } = {}) => {
    const promotedRows = await query('a promotion', promoteStatement(schema, await version()), [limit]);
    const rescuedRows =
      judgeLeases && (await shouldRescueLeases())
        ? await query('a rescue', rescueStatement(schema), [
            limit,
            MAX_CRASHES,
            graceMs,
            JSON.stringify(CRASHED_ERROR),
          ])
        : [];
    for (const row of rescuedRows) if (row['state'] === 'dead') onDead?.(jsonOf(row, 'job'));
    const countOf = (state: string): number => rescuedRows.filter((row) => row['state'] === state).length;
    return {
      promoted: promotedRows.length,
      rescued: countOf('ready'),
      dead: countOf('dead'),
      cancelled: countOf('cancelled'),
      more: promotedRows.length === limit || rescuedRows.length === limit,
    };
  };
}
