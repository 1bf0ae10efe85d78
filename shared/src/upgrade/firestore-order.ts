/**
 * Moves ordered streams from `<collection>-keys` to `<collection>-streams`, whose IDs include the subscription.
 *
 * A stream can hold more messages than fit in one commit, so it moves in steps that are each safe to repeat:
 *
 *   1. Validate the stream and all its held messages. A problem leaves everything unchanged.
 *   2. Copy the held messages. No consumer reads them yet, because the new stream document does not exist.
 *   3. In one commit, create the new stream and mark the old one `v: 'moved'`, which the first release rejects.
 *   4. Delete the old held messages, then clear the old stream's `hasHeld` flag.
 *
 * After all streams of a consumer have moved, their parent document gets `upgraded: true`. A consumer can then rule
 * out unmigrated streams with one read.
 */
import {
  type CollectionReference,
  type DocumentData,
  type DocumentReference,
  FieldValue,
  type QueryDocumentSnapshot,
} from '@google-cloud/firestore';
import { forEachAtMost } from '../async/pool.ts';
import { hashOf } from '../core/hash.ts';
import { heldFields, millisOf, newStreamFields } from '../order/firestore/documents.ts';
import { shardOf } from '../order/firestore/lists.ts';
import type { StreamState } from '../order/stream-state.ts';
import type { StreamRef } from '../order/stream-store.ts';
import { selectFields } from '../firestore/select.ts';
import { countMatches, dataOf, fieldOf } from '../firestore/values.ts';
import { decodeOldHeld, decodeOldStream } from './firestore-order-documents.ts';
import { CONCURRENCY, type UpgradeResult, type UpgradeRun } from './firestore-run.ts';
import { UpgradeProblem } from './report.ts';
import { LIBRARY_SDK } from './firestore-sdk.ts';

type OrderTarget = Readonly<{ collection: string; shards: number; sources: ReadonlyMap<string, string> }>;
type MoveContext = UpgradeRun & OrderTarget;

/** Small, because `CONCURRENCY` streams each keep a page of held messages in memory. */
const HELD_PAGE_SIZE = 20;
const HELD_CONCURRENCY = 8;

export async function upgradeOrder(run: UpgradeRun, target: OrderTarget): Promise<void> {
  const context = { ...run, ...target };
  const counts = run.report.counts.orderStreams;
  const consumers = run.firestore.collection(target.collection);
  for (const parent of await run.read('list of consumers', () => consumers.listDocuments())) {
    const countsBefore = { ...counts };
    await forEachAtMost(CONCURRENCY, run.scan(parent.collection(`${target.collection}-keys`)), (old) =>
      run.attempt('orderStreams', old.ref.path, () =>
        old.get('v') === 'moved' ? finishMove(context, old) : moveStream(context, parent, old),
      ),
    );
    const hasOldStreams = counts.upgraded + counts.current > countsBefore.upgraded + countsBefore.current;
    if (hasOldStreams && counts.failed === countsBefore.failed) {
      await run.commit((batch) => batch.set(parent, { upgraded: true }, { merge: true }));
    }
  }
}

const heldCollectionOf = ({ collection }: MoveContext, stream: DocumentReference): CollectionReference =>
  stream.collection(`${collection}-held`);

async function moveStream(
  context: MoveContext,
  parent: DocumentReference,
  old: QueryDocumentSnapshot,
): Promise<UpgradeResult> {
  const { consumer, key, state } = decodeOldStream(old);
  const source = context.sources.get(consumer);
  if (source === undefined) {
    throw new UpgradeProblem(
      'NO_SUBSCRIPTION',
      `The streams of consumer "${consumer}" do not record their subscription. Pass ${consumer}=SUBSCRIPTION, or ${consumer}= if its streams span all subscriptions.`,
      parent.path,
    );
  }
  const stream = parent.collection(`${context.collection}-streams`).doc(hashOf(consumer, source, key));
  const existing = await context.read('read of a stream', () => stream.get());
  if (existing.exists) {
    // The last commit of a killed run may have been applied after this run read the page.
    const latest = await context.read('read of a stream', () => old.ref.get());
    if (latest.get('v') === 'moved') return finishMove(context, latest as QueryDocumentSnapshot);
    throw streamRestartedProblem(key, state.last, fieldOf(existing, 'last'), stream);
  }

  const oldHeldCount = await validateHeld(context, old.ref, source);
  if (oldHeldCount > 0) await copyHeld(context, old.ref, stream);
  // Includes the messages of a restarted stream whose document the operator has deleted.
  const heldQuery = heldCollectionOf(context, stream).where('number', '>', state.last);
  const held = await context.read('count of held messages', () => countMatches(heldQuery));
  const needsSweep = held > oldHeldCount && state.blocked === null;
  const readyAt = state.readyAt ?? (needsSweep ? millisOf(old.readTime) : null);

  const shard = shardOf(stream.id, context.shards);
  const fields = streamDocument({ consumer, source, key }, { ...state, held, readyAt }, old, shard);
  const movedMarker = { v: 'moved', source, ...(oldHeldCount > 0 && { hasHeld: true }) };
  await context.commit((batch) =>
    batch.create(stream, fields).update(old.ref, movedMarker, { lastUpdateTime: old.updateTime }),
  );
  context.report.counts.heldMessages.upgraded += oldHeldCount;
  if (oldHeldCount > 0) await deleteOldHeld(context, old.ref);
  return 'upgraded';
}

function streamDocument(
  ref: StreamRef,
  state: StreamState,
  old: QueryDocumentSnapshot,
  shard: string,
): DocumentData {
  const lease = state.lease && {
    owner: state.lease.owner,
    lengthMs: Number(old.get('leaseMs')),
    to: state.lease.to,
  };
  return {
    ...newStreamFields(LIBRARY_SDK, ref, state, { commit: state.commit, lease }, shard),
    // The lease keeps its original end instead of starting again at this commit.
    ...(lease !== null && { leasedAt: old.get('leasedAt') }),
  };
}

async function finishMove(context: MoveContext, old: QueryDocumentSnapshot): Promise<UpgradeResult> {
  const { consumer, source, hasHeld } = dataOf(old);
  const requestedSource = context.sources.get(consumer);
  if (requestedSource !== undefined && requestedSource !== source) {
    throw new UpgradeProblem(
      'OTHER_SUBSCRIPTION',
      `An earlier run moved this stream with ${consumer}=${source}, and a stream moves only once. If that pair was wrong, restore the order collection from your backup.`,
    );
  }
  if (hasHeld === true) await deleteOldHeld(context, old.ref);
  return 'current';
}

/** Returns the number of held messages. They record their subscription, which exposes a mistyped pair. */
async function validateHeld(context: MoveContext, old: DocumentReference, source: string): Promise<number> {
  let count = 0;
  for await (const document of context.scan(heldCollectionOf(context, old), HELD_PAGE_SIZE)) {
    const held = decodeOldHeld(document);
    if (source !== '' && held.source !== source) {
      throw new UpgradeProblem(
        'OTHER_SUBSCRIPTION',
        `This stream holds a message from "${held.source}", but you passed "${source}". Correct the pair, or pass CONSUMER= if the consumer's streams span several subscriptions.`,
      );
    }
    count += 1;
  }
  return count;
}

const copyHeld = (context: MoveContext, old: DocumentReference, stream: DocumentReference): Promise<void> =>
  forEachAtMost(
    HELD_CONCURRENCY,
    context.scan(heldCollectionOf(context, old), HELD_PAGE_SIZE),
    (document) => {
      const held = decodeOldHeld(document);
      const copy = heldCollectionOf(context, stream).doc(hashOf(stream.id, String(held.number)));
      return context.commit((batch) => batch.set(copy, heldFields(held)));
    },
  );

async function deleteOldHeld(context: MoveContext, old: DocumentReference): Promise<void> {
  await forEachAtMost(
    HELD_CONCURRENCY,
    context.scan(selectFields(heldCollectionOf(context, old))),
    ({ ref }) => context.commit((batch) => batch.delete(ref)),
  );
  await context.commit((batch) => batch.update(old, { hasHeld: FieldValue.delete() }));
}

const streamRestartedProblem = (
  key: string,
  oldLast: number,
  newLast: unknown,
  stream: DocumentReference,
): UpgradeProblem =>
  new UpgradeProblem(
    'STREAM_RESTARTED',
    `The new release has already restarted stream ${JSON.stringify(key)}. The old stream is done up to number ${oldLast}, the new one up to ${String(newLast)}. Stop the consumer and choose one. ` +
      `To continue the old stream, delete only the document ${stream.path}, not its subcollection: the held messages of both streams are kept. ` +
      'To keep the new stream, delete this old document: its held messages are never delivered. Then run the command again.',
  );
