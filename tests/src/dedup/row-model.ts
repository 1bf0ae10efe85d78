/**
 * An in-memory model of the SQL statements in `postgres-rows.ts`. The simulation runs on this model, and a test
 * compares the model's results with a real Postgres. You can remove one rule to create a bug that both the simulation
 * and the comparison must detect.
 *
 * Fencing tokens come from a clock that is off by up to a minute, by a different amount for each statement, as it can
 * be after a failover. Leases use the accurate `clock`.
 */
import type { Clock } from '#shared/core/clock.ts';
import type { ClaimRequest } from '#shared/dedup/claim-store.ts';
import { type ClaimRows, ROW_VERSION, type ObservedRow } from '#shared/dedup/row-claims.ts';

type Row = Readonly<
  Pick<ObservedRow, 'state' | 'owner' | 'fingerprint' | 'messageId'> & { token: bigint; untilMs: number }
>;

export const RULES = [
  'a claim leaves a lease that runs to its owner',
  'a claim leaves what is done',
  'a token is greater than the last one',
  'a release keeps the row',
  'a renewal is for its owner alone',
  'a renewal leaves what is done',
  'a renewal leaves a lease that has ended',
  'a completion leaves a lease of another owner',
  'a completion counts for the retention',
  'a release is for its owner alone',
  'a release leaves what is done',
  'only a delivery with time takes over',
] as const;
export type Rule = (typeof RULES)[number];

export type ModelRows = ClaimRows & Readonly<{ rowOf(key: string): Row | undefined }>;

const WRONG_MS = 60_000;

export function modelRows(clock: Clock, without?: Rule): ModelRows {
  const rows = new Map<string, Row>();
  const holds = (rule: Rule): boolean => rule !== without;
  let statements = 0;
  const newToken = (before?: Row): bigint => {
    statements += 1;
    const now = BigInt(Math.floor((clock.now() - (statements % 3) * (WRONG_MS / 2)) * 1_000));
    const last = before?.token ?? 0n;
    return holds('a token is greater than the last one') && last >= now ? last + 1n : now;
  };
  const isOver = (row: Row): boolean => row.untilMs <= clock.monotonic();
  const isFree = (row: Row, { owner, mayTakeOver }: ClaimRequest): boolean => {
    if (row.state === 'free') return true;
    if (row.state === 'done') return isOver(row) || !holds('a claim leaves what is done');
    if (!isOver(row)) return !holds('a claim leaves a lease that runs to its owner');
    return row.owner === owner || mayTakeOver || !holds('only a delivery with time takes over');
  };
  const isClaimed = (row: Row, rule: Rule): boolean => row.state === 'claimed' || !holds(rule);

  return {
    rowOf: (key) => rows.get(key),
    async take(request) {
      const { key, owner, fingerprint, messageId, leaseMs } = request;
      const before = rows.get(key);
      const untilMs = clock.monotonic() + leaseMs;
      const seen = before && { seen: seenRow(before, clock) };
      if (before !== undefined && !isFree(before, request)) return { ...seen };
      const token = newToken(before);
      rows.set(key, { state: 'claimed', owner, fingerprint, messageId, token, untilMs });
      return { token: String(token), ...seen };
    },
    async renew({ key, owner, leaseMs }) {
      const row = rows.get(key);
      if (row === undefined || !isClaimed(row, 'a renewal leaves what is done')) return false;
      if (row.owner !== owner && holds('a renewal is for its owner alone')) return false;
      if (isOver(row) && holds('a renewal leaves a lease that has ended')) return false;
      rows.set(key, { ...row, state: 'claimed', untilMs: clock.monotonic() + leaseMs });
      return true;
    },
    async finish({ request, revision }) {
      const { key, owner, fingerprint, messageId, retentionMs, leaseMs } = request;
      const row = rows.get(key);
      const isOwn = row?.owner === owner;
      const isAnothers = row !== undefined && !isOwn && row.state !== 'free' && !isOver(row);
      if (isAnothers && holds('a completion leaves a lease of another owner')) return false;
      const own = BigInt(revision);
      const token = row !== undefined && row.token > own ? row.token : own;
      const keptMs = holds('a completion counts for the retention') ? retentionMs : leaseMs;
      const untilMs = isOwn && row.state === 'done' ? row.untilMs : clock.monotonic() + keptMs;
      rows.set(key, { state: 'done', owner, fingerprint, messageId, token, untilMs });
      return true;
    },
    async free({ key, owner }) {
      const row = rows.get(key);
      if (row === undefined || !isClaimed(row, 'a release leaves what is done')) return;
      if (row.owner !== owner && holds('a release is for its owner alone')) return;
      if (holds('a release keeps the row')) {
        rows.set(key, { ...row, state: 'free', untilMs: clock.monotonic() });
      } else rows.delete(key);
    },
  };
}

const seenRow = ({ untilMs, token, ...row }: Row, clock: Clock): ObservedRow => ({
  ...row,
  version: ROW_VERSION,
  token: String(token),
  leftMs: untilMs - clock.monotonic(),
});
