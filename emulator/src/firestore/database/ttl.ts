/**
 * Time to live. Sweeps delete expired documents on the full hour, and are only scheduled while some document can
 * expire. A deletion is a normal commit: it waits for transaction locks and notifies listeners. It skips a document
 * that was written in the meantime. A failed deletion is retried an hour later.
 */
import { status } from '@grpc/grpc-js';
import type { Cancel, Clock } from '../../time/clock.ts';
import { StatusError } from '../../edge/status.ts';
import { forEach } from '../../collections/steps.ts';
import { largeMap } from '../../collections/large-map.ts';
import { type Database, database } from './database.ts';
import type { DatabaseOptions } from './database-options.ts';
import type { Change, Doc } from '../values/doc.ts';
import { type FieldPath, getField, parseFieldPath } from '../values/field-path.ts';
import { checkCollectionId, collectionIdOf } from '../values/names.ts';
import { toWire } from '../values/time.ts';

export type TtlPolicy = Readonly<{ collectionGroup: string; field: string }>;

type TtlFieldsByGroup = ReadonlyMap<string, FieldPath>;

/**
 * The interval between sweeps for expired documents. The real service is slower, and deletes them "typically within 24
 * hours" (https://firebase.google.com/docs/firestore/ttl).
 */
const SWEEP_INTERVAL_MS = 3_600_000;

/** Throws if a name or field path is invalid, or if a collection group has more than one TTL field. */
export function parsePolicies(policies: readonly TtlPolicy[]): TtlFieldsByGroup {
  const fieldsByGroup = new Map<string, FieldPath>();
  for (const { collectionGroup, field } of policies) {
    if (fieldsByGroup.has(collectionGroup)) {
      throw new Error(`ttl: the collection group "${collectionGroup}" has more than one field`);
    }
    checkCollectionId(collectionGroup);
    fieldsByGroup.set(collectionGroup, parseFieldPath(field));
  }
  return fieldsByGroup;
}

/**
 * Creates a database that applies these TTL policies. `log` receives a line for each deletion that fails unexpectedly.
 */
export function expiringDatabase(
  name: string,
  clock: Clock,
  policies: TtlFieldsByGroup,
  log: (line: string) => void,
  options: DatabaseOptions = {},
): Database {
  if (policies.size === 0) return database(name, clock, options);
  const expiringDocuments = largeMap<string, Readonly<{ doc: Doc; atMs: number }>>();
  let scheduledSweep: Readonly<{ atMs: number; cancel: Cancel }> | undefined;

  const trackChanges = (changes: readonly Change[]): void => {
    for (const change of changes) trackExpiry(change);
    if (expiringDocuments.size() === 0) cancelSweep();
    options.onWritten?.(changes);
  };
  const store = database(name, clock, { ...options, onWritten: trackChanges });

  function trackExpiry({ name: { full }, after }: Change): void {
    const atMs = after && expiryOf(after, policies);
    if (after === undefined || atMs === undefined) {
      expiringDocuments.delete(full);
      return;
    }
    expiringDocuments.set(full, { doc: after, atMs });
    scheduleSweep(atMs);
  }

  /**
   * Schedules the sweep for the first full hour at or after `dueMs`, unless an earlier sweep is already scheduled. If
   * that hour has passed, it uses the next full hour.
   */
  function scheduleSweep(dueMs: number): void {
    const atMs =
      Math.max(Math.ceil(dueMs / SWEEP_INTERVAL_MS), Math.floor(clock.now() / SWEEP_INTERVAL_MS) + 1) *
      SWEEP_INTERVAL_MS;
    if (scheduledSweep !== undefined && scheduledSweep.atMs <= atMs) return;
    cancelSweep();
    scheduledSweep = { atMs, cancel: clock.after(atMs - clock.now(), runSweep) };
  }

  function cancelSweep(): void {
    scheduledSweep?.cancel();
    scheduledSweep = undefined;
  }

  function runSweep(): void {
    scheduledSweep = undefined;
    for (const { doc, atMs } of expiringDocuments.values())
      if (atMs <= clock.now()) void deleteExpiredDocument(doc);
    for (const { atMs } of expiringDocuments.values()) scheduleSweep(atMs);
  }

  function clearExpiries(): void {
    expiringDocuments.clear();
    cancelSweep();
  }

  async function deleteExpiredDocument({ name: { full }, updateTime }: Doc): Promise<void> {
    const unchangedPrecondition = { conditionType: 'updateTime', updateTime: toWire(updateTime) };
    const deletion = {
      operation: 'delete',
      delete: full,
      updateMask: null,
      updateTransforms: [],
      currentDocument: unchangedPrecondition,
    };
    try {
      await store.commit([deletion], undefined);
    } catch (error) {
      if (error instanceof StatusError && EXPECTED_ERROR_CODES.has(error.code)) return;
      log(`firestore: the expired document ${full} could not be deleted: ${String(error)}`);
    }
  }

  return {
    ...store,
    *restore(docs) {
      const finishRestore = yield* store.restore(docs);
      let earliestExpiryMs = Number.POSITIVE_INFINITY;
      yield* forEach(docs, (doc) => {
        const atMs = expiryOf(doc, policies);
        if (atMs === undefined) return;
        expiringDocuments.set(doc.name.full, { doc, atMs });
        earliestExpiryMs = Math.min(earliestExpiryMs, atMs);
      });
      return (after) => {
        finishRestore(after);
        if (expiringDocuments.size() > 0) scheduleSweep(earliestExpiryMs);
      };
    },
    clear() {
      store.clear();
      clearExpiries();
    },
    end(error) {
      store.end(error);
      clearExpiries();
    },
  };
}

/**
 * Expected deletion failures: the document was written or deleted in the meantime, or a transaction locked it for too
 * long.
 */
const EXPECTED_ERROR_CODES: ReadonlySet<number> = new Set([
  status.FAILED_PRECONDITION,
  status.NOT_FOUND,
  status.ABORTED,
]);

function expiryOf(doc: Doc, policies: TtlFieldsByGroup): number | undefined {
  const field = policies.get(collectionIdOf(doc.name));
  const value = field && getField(doc.fields, field);
  if (value?.valueType !== 'timestampValue') return undefined;
  return Number(value.timestampValue.seconds) * 1_000 + value.timestampValue.nanos / 1_000_000;
}
