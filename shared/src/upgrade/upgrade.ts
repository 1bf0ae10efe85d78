/**
 * Migrates the Firestore collections of the first release to the current formats. This is the implementation of
 * `pubsub-guarantees upgrade`, not a library export.
 *
 * Converting a document on its first read would not be enough: sweeps and relays find their work through indexed fields
 * whose form has changed, so they would never read it.
 */
import { DEFAULT_SHARDS } from '../core/shards.ts';
import { upgradeInboxRows } from './firestore-inbox.ts';
import { upgradeOrder } from './firestore-order.ts';
import { upgradeOutboxRows, upgradeOutboxStreams } from './firestore-outbox.ts';
import { type UpgradeRun, startRun } from './firestore-run.ts';
import { upgradeSchedules } from './firestore-schedules.ts';
import { type Counts, emptyReport, type DocumentKind, type UpgradeReport } from './report.ts';

type OptionalRecord<Name extends string, Value> = Readonly<Partial<Record<Name, Value | undefined>>>;

export type UpgradeOptions = Readonly<{
  /** The Pub/Sub project of stored short topic names. */
  project: string;
  /** The source of each consumer's ordered streams. An empty source means consumer scope. */
  sources: ReadonlyMap<string, string>;
  prefix?: string;
  collections?: OptionalRecord<'schedules' | 'outboxRows' | 'outboxStreams' | 'inboxRows' | 'order', string>;
  shards?: OptionalRecord<'schedules' | 'outbox' | 'order', number>;
  dryRun?: boolean;
  /** Called after each document, inbox group or stream. */
  onProgress?: (kind: DocumentKind, counts: Readonly<Counts>) => void;
}>;

/** Rejects with `STORE_UNAVAILABLE` if Firestore fails. Completed conversions remain, and a new run continues. */
export async function upgrade(
  firestore: UpgradeRun['firestore'],
  options: UpgradeOptions,
): Promise<UpgradeReport> {
  const { project, sources, prefix = 'pubsub-guarantees', collections = {}, shards = {} } = options;
  const report = emptyReport(options.dryRun ?? false);
  const upgradeRun = startRun(firestore, report, (kind) => options.onProgress?.(kind, report.counts[kind]));
  const outboxTarget = {
    rows: collections.outboxRows ?? `${prefix}-outbox-rows`,
    project,
    shards: shards.outbox ?? DEFAULT_SHARDS,
  };
  await upgradeSchedules(
    upgradeRun,
    collections.schedules ?? `${prefix}-schedules`,
    shards.schedules ?? DEFAULT_SHARDS,
  );
  await upgradeOutboxStreams(upgradeRun, collections.outboxStreams ?? `${prefix}-outbox-streams`);
  await upgradeOutboxRows(upgradeRun, outboxTarget);
  await upgradeInboxRows(upgradeRun, collections.inboxRows ?? `${prefix}-outbox`, outboxTarget);
  await upgradeOrder(upgradeRun, {
    collection: collections.order ?? `${prefix}-order`,
    shards: shards.order ?? DEFAULT_SHARDS,
    sources,
  });
  return report;
}
