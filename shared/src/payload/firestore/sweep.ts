/**
 * Deletes expired payloads that the TTL policy has not removed yet, and chunks that never got a manifest. Each delete
 * has a precondition, so a payload that is stored again concurrently survives.
 *
 * An interrupted sweep resumes after the last document that it tried, so failing documents cannot block the rest.
 */
import type { CollectionReference, Query, QueryDocumentSnapshot } from '@google-cloud/firestore';
import { type Calls } from '../../firestore/calls.ts';
import { isPreconditionFailure } from '../../firestore/errors.ts';
import { forEachWithConcurrency } from '../../async/pool.ts';
import { timestampAt } from '../../firestore/timestamps.ts';
import { selectFields } from '../../firestore/select.ts';
import type { Tally } from '../../core/sweep.ts';
import { readManifest } from './documents.ts';
import { DONE_CONTENT_RETENTION_MS, type PayloadSweep, PARTIAL_WRITE_TIMEOUT_MS } from '../payload-store.ts';
import { sdkOf } from '../../firestore/client-sdk.ts';

/** Documents per query, without their bytes. */
const PAGE_SIZE = 100;
const WRITE_CONCURRENCY = 8;

type Collections = Readonly<{ manifests: CollectionReference; chunks: CollectionReference }>;

/** The step and the document at which the previous sweep stopped. */
type ResumePosition = Readonly<{ step: number; after: QueryDocumentSnapshot }>;

/** Returns a sweep that remembers its position between runs. */
export function payloadSweep({ manifests, chunks }: Collections, calls: Calls): PayloadSweep {
  const sdk = sdkOf(chunks.firestore);
  let resumePosition: ResumePosition | undefined;

  const sweepFrom = async (
    startPosition: ResumePosition | undefined,
    counts: Tally,
    signal: AbortSignal,
  ): Promise<void> => {
    const now = calls.clock.now();

    const deleteDocument = async (document: QueryDocumentSnapshot): Promise<void> => {
      await calls.call('removal', () => document.ref.delete({ lastUpdateTime: document.updateTime }));
      counts.done += 1;
    };
    /** Deletes an old unfinished chunk, unless another `put` has completed its payload. */
    const resolveUnfinishedChunk = async (chunk: QueryDocumentSnapshot): Promise<void> => {
      const id: unknown = chunk.get('payload');
      if (typeof id !== 'string' || id === '') return deleteDocument(chunk);
      const manifestResult = await calls.call('read of a manifest', async () =>
        readManifest(await manifests.doc(id).get()),
      );
      if (manifestResult.kind !== 'found') return deleteDocument(chunk);
      const { isDone, expiresAtMs } = manifestResult.manifest;
      const fields = {
        unfinishedAt: sdk.FieldValue.delete(),
        expiresAt: timestampAt(sdk, isDone ? now + DONE_CONTENT_RETENTION_MS : expiresAtMs),
      };
      await calls.call('end of a chunk', () =>
        chunk.ref.update(fields, { lastUpdateTime: chunk.updateTime }),
      );
    };

    const dueQuery = (collection: CollectionReference, field: string, untilMs: number): Query =>
      selectFields(collection.where(field, '<=', timestampAt(sdk, untilMs)).orderBy(field), 'payload');
    const steps: readonly (readonly [Query, (document: QueryDocumentSnapshot) => Promise<void>])[] = [
      [dueQuery(chunks, 'expiresAt', now), deleteDocument],
      [dueQuery(chunks, 'unfinishedAt', now - PARTIAL_WRITE_TIMEOUT_MS), resolveUnfinishedChunk],
      [dueQuery(manifests, 'expiresAt', now), deleteDocument],
    ];
    for (const [step, [query, work]] of steps.entries()) {
      if (signal.aborted) return;
      if (step < (startPosition?.step ?? 0)) continue;
      const start = startPosition?.step === step ? query.startAfter(startPosition.after) : query;
      const lastDocument = await processPages({ query, start, work }, calls, signal, counts);
      if (lastDocument === undefined) continue;
      resumePosition = { step, after: lastDocument };
      return;
    }
    resumePosition = undefined;
  };

  return async ({ signal }) => {
    const counts: Tally = { due: 0, done: 0, failed: 0, isWhole: false };
    const startPosition = resumePosition;
    await sweepFrom(startPosition, counts, signal);
    // Wrap around to the documents before the starting position.
    if (startPosition !== undefined && !signal.aborted) await sweepFrom(undefined, counts, signal);
    counts.isWhole = resumePosition === undefined && !signal.aborted;
    return counts;
  };
}

type SweepStep = Readonly<{
  query: Query;
  /** The query, starting at the resume position. */
  start: Query;
  work: (document: QueryDocumentSnapshot) => Promise<void>;
}>;

/** Processes all pages and returns undefined. If interrupted, it returns the last document that it tried. */
async function processPages(
  { query, start, work }: SweepStep,
  calls: Calls,
  signal: AbortSignal,
  counts: Tally,
): Promise<QueryDocumentSnapshot | undefined> {
  let pageQuery = start;
  let lastTriedDocument: QueryDocumentSnapshot | undefined;
  while (!signal.aborted) {
    const { docs } = await calls.call('query of payloads', () => pageQuery.limit(PAGE_SIZE).get());
    await forEachWithConcurrency(WRITE_CONCURRENCY, docs, async (document) => {
      if (signal.aborted) return;
      // Documents start in query order.
      lastTriedDocument = document;
      counts.due += 1;
      try {
        await work(document);
      } catch (error) {
        // A failed precondition means that another process rewrote or deleted the document.
        if (!isPreconditionFailure(error)) counts.failed += 1;
      }
    });
    const lastDocument = docs.at(-1);
    if (lastDocument === undefined || (docs.length < PAGE_SIZE && lastTriedDocument === lastDocument))
      return undefined;
    pageQuery = query.startAfter(lastDocument);
  }
  return lastTriedDocument;
}
