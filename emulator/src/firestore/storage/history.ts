/**
 * Keeps the document versions that were replaced in the past hour, for reads at a given time
 * (https://docs.cloud.google.com/ruby/docs/reference/google-cloud-firestore-admin-v1/latest/Google-Cloud-Firestore-Admin-V1-Database-PointInTimeRecoveryEnablement).
 * The history is bounded, and a read before its start is rejected instead of returning wrong data.
 */
import { status } from '@grpc/grpc-js';
import { invalidArgument, StatusError, unimplemented } from '../../edge/status.ts';
import type { Change, Doc } from '../values/doc.ts';
import { documentSize } from '../values/size.ts';
import type { Microseconds } from '../values/time.ts';

export type History = Readonly<{
  /** Records one commit's changes. Times must increase. */
  record(changes: readonly Change[], time: Microseconds): void;
  /**
   * Returns each document's first change after `time`. Undoing these changes gives the state at that time. Throws
   * INVALID_ARGUMENT for a future time, FAILED_PRECONDITION for more than an hour ago, and UNIMPLEMENTED if the history
   * was pruned.
   */
  since(time: Microseconds, now: Microseconds): ReadonlyMap<string, Change>;
  /** Discards the history, and rejects reads before `time`. */
  forget(time: Microseconds): void;
}>;

const RETENTION_MICROSECONDS = 3_600_000_000;
/** This server's limit on the total size of old versions, measured by Firestore's document size rules. */
const MAX_HISTORY_BYTES = 32 * 1024 * 1024;
const MAX_CHANGES = 10_000;

type ReplacedVersion = Readonly<{ change: Change; time: Microseconds; bytes: number }>;

const bytesOf = (doc: Doc | undefined): number =>
  doc === undefined ? 0 : documentSize(doc.name, doc.fields);

export function createHistory(): History {
  /** Ordered oldest first. Entries before the index `firstIndex` have been dropped. */
  let versions: ReplacedVersion[] = [];
  let firstIndex = 0;
  let historyBytes = 0;
  /** The history contains every change made after this time. */
  let completeSince: Microseconds = 0;

  function dropVersion(version: ReplacedVersion): void {
    firstIndex += 1;
    historyBytes -= version.bytes;
    completeSince = version.time;
    if (firstIndex * 2 < versions.length) return;
    versions = versions.slice(firstIndex);
    firstIndex = 0;
  }

  function pruneHistory(now: Microseconds): void {
    for (
      let oldestVersion = versions[firstIndex];
      oldestVersion !== undefined;
      oldestVersion = versions[firstIndex]
    ) {
      const isOverLimit = historyBytes > MAX_HISTORY_BYTES || versions.length - firstIndex > MAX_CHANGES;
      if (oldestVersion.time >= now - RETENTION_MICROSECONDS && !isOverLimit) return;
      dropVersion(oldestVersion);
    }
  }

  return {
    record(changes, time) {
      for (const change of changes) {
        const version = { change, time, bytes: bytesOf(change.before) };
        versions.push(version);
        historyBytes += version.bytes;
      }
      pruneHistory(time);
    },
    since(time, now) {
      if (time > now) throw invalidArgument('read_time is in the future');
      if (time < now - RETENTION_MICROSECONDS) {
        throw new StatusError(status.FAILED_PRECONDITION, 'The requested snapshot version is too old.');
      }
      if (time < completeSince) {
        throw unimplemented('this server keeps no history as far back as the read_time');
      }
      const changes = new Map<string, Change>();
      for (let i = versions.length - 1; i >= firstIndex; i--) {
        const version = versions[i];
        if (version === undefined || version.time <= time) break;
        // The loop runs backwards, so each document's earliest change is the one that remains.
        changes.set(version.change.name.full, version.change);
      }
      return changes;
    },
    forget(time) {
      versions = [];
      firstIndex = 0;
      historyBytes = 0;
      completeSince = Math.max(completeSince, time);
    },
  };
}
