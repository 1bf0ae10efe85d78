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
import { forEachWithConcurrency } from '../async/pool.ts';
import { hashOf } from '../core/hash.ts';
import { heldFields, newStreamFields, streamState } from '../order/firestore/documents.ts';
import { millisOf } from '../order/firestore/times.ts';
import { shardOf } from '../order/firestore/lists.ts';
import { STREAM_FORMAT_VERSION, type StreamState } from '../order/stream/stream-state.ts';
import type { StreamRef } from '../order/stream/stream-store.ts';
import { selectFields } from '../firestore/select.ts';
import { countMatches, dataOf, fieldOf } from '../firestore/values.ts';
import { decodeOldHeld, decodeOldStream } from './firestore-order-documents.ts';
import { UPGRADE_CONCURRENCY, type UpgradeResult, type UpgradeRun } from './firestore-run.ts';
import { UpgradeProblem } from './report.ts';
import { LIBRARY_SDK } from './firestore-sdk.ts';

type OrderTarget = Readonly<{ collection: string; shards: number; sources: ReadonlyMap<string, string> }>;
type MoveContext = UpgradeRun & OrderTarget;

/** Small, because `UPGRADE_CONCURRENCY` streams each keep a page of held messages in memory. */
const HELD_PAGE_SIZE = 20;
const HELD_CONCURRENCY = 8;

export async function upgradeOrder(run: UpgradeRun, target: OrderTarget): Promise<void> {
  const context = { ...run, ...target };
  const counts = run.report.counts.orderStreams;
  const consumers = run.firestore.collection(target.collection);
  for (const consumerDocument of await run.read('list of consumers', () => consumers.listDocuments())) {
    const countsBefore = { ...counts };
    await forEachWithConcurrency(
      UPGRADE_CONCURRENCY,
      run.scan(consumerDocument.collection(`${target.collection}-keys`)),
      (oldStream) =>
        run.attempt('orderStreams', oldStream.ref.path, () =>
          oldStream.get('v') === 'moved'
            ? finishMove(context, oldStream)
            : moveStream(context, consumerDocument, oldStream),
        ),
    );
    const hasOldStreams = counts.upgraded + counts.current > countsBefore.upgraded + countsBefore.current;
    if (hasOldStreams && counts.failed === countsBefore.failed) {
      await run.commit((batch) => batch.set(consumerDocument, { upgraded: true }, { merge: true }));
    }
  }
}

const heldCollectionOf = ({ collection }: MoveContext, stream: DocumentReference): CollectionReference =>
  stream.collection(`${collection}-held`);

const heldDocumentOf = (context: MoveContext, stream: DocumentReference, number: number): DocumentReference =>
  heldCollectionOf(context, stream).doc(hashOf(stream.id, String(number)));

async function moveStream(
  context: MoveContext,
  consumerDocument: DocumentReference,
  oldStream: QueryDocumentSnapshot,
): Promise<UpgradeResult> {
  const { consumer, key, state } = decodeOldStream(oldStream);
  const source = context.sources.get(consumer);
  if (source === undefined) {
    throw new UpgradeProblem(
      'NO_SUBSCRIPTION',
      `The streams of consumer "${consumer}" do not record their subscription. Pass ${consumer}=SUBSCRIPTION, or ${consumer}= if its streams span all subscriptions.`,
      consumerDocument.path,
    );
  }
  const stream = consumerDocument
    .collection(`${context.collection}-streams`)
    .doc(hashOf(consumer, source, key));
  const existingStream = await context.read('read of a stream', () => stream.get());
  if (existingStream.exists) {
    // The last commit of a killed run may have been applied after this run read the page.
    const latestOldStream = await context.read('read of a stream', () => oldStream.ref.get());
    if (latestOldStream.get('v') === 'moved')
      return finishMove(context, latestOldStream as QueryDocumentSnapshot);
    await moveInlineMessages(context, existingStream as QueryDocumentSnapshot);
    throw streamRestartedProblem(key, state.last, fieldOf(existingStream, 'last'), stream);
  }

  const oldHeldCount = await validateHeld(context, oldStream.ref, source);
  if (oldHeldCount > 0) await copyHeld(context, oldStream.ref, stream);
  // Includes the messages of a restarted stream whose document the operator has deleted.
  const heldQuery = heldCollectionOf(context, stream).where('number', '>', state.last);
  const heldCount = await context.read('count of held messages', () => countMatches(heldQuery));
  const needsSweep = heldCount > oldHeldCount && state.blocked === null;
  const readyAt = state.readyAt ?? (needsSweep ? millisOf(oldStream.readTime) : null);

  const shard = shardOf(stream.id, context.shards);
  const fields = streamDocument(
    { consumer, source, key },
    { ...state, held: heldCount, readyAt },
    oldStream,
    shard,
  );
  const movedMarker = { v: 'moved', source, ...(oldHeldCount > 0 && { hasHeld: true }) };
  await context.commit((batch) =>
    batch.create(stream, fields).update(oldStream.ref, movedMarker, { lastUpdateTime: oldStream.updateTime }),
  );
  context.report.counts.heldMessages.upgraded += oldHeldCount;
  if (oldHeldCount > 0) await deleteOldHeld(context, oldStream.ref);
  return 'upgraded';
}

/** The remedy for a restarted stream deletes its document, which must then hold no message. */
async function moveInlineMessages(context: MoveContext, stream: QueryDocumentSnapshot): Promise<void> {
  if (!fieldOf(stream, 'inline')) return;
  const { inline = [] } = streamState(stream);
  await context.commit((batch) => {
    for (const held of inline)
      batch.create(heldDocumentOf(context, stream.ref, held.number), heldFields(held));
    const fields = { inline: null, v: STREAM_FORMAT_VERSION };
    return batch.update(stream.ref, fields, { lastUpdateTime: stream.updateTime });
  });
}

function streamDocument(
  ref: StreamRef,
  state: StreamState,
  oldStream: QueryDocumentSnapshot,
  shard: string,
): DocumentData {
  const lease = state.lease && {
    owner: state.lease.owner,
    lengthMs: Number(oldStream.get('leaseMs')),
    to: state.lease.to,
  };
  return {
    ...newStreamFields(LIBRARY_SDK, ref, state, { commit: state.commit, lease }, shard),
    // The lease keeps its original end instead of starting again at this commit.
    ...(lease !== null && { leasedAt: oldStream.get('leasedAt') }),
  };
}

async function finishMove(context: MoveContext, oldStream: QueryDocumentSnapshot): Promise<UpgradeResult> {
  const { consumer, source, hasHeld } = dataOf(oldStream);
  const requestedSource = context.sources.get(consumer);
  if (requestedSource !== undefined && requestedSource !== source) {
    throw new UpgradeProblem(
      'OTHER_SUBSCRIPTION',
      `An earlier run moved this stream with ${consumer}=${source}, and a stream moves only once. If that pair was wrong, restore the order collection from your backup.`,
    );
  }
  if (hasHeld === true) await deleteOldHeld(context, oldStream.ref);
  return 'current';
}

/** Returns the number of held messages. They record their subscription, which exposes a mistyped pair. */
async function validateHeld(
  context: MoveContext,
  oldStream: DocumentReference,
  source: string,
): Promise<number> {
  let heldCount = 0;
  for await (const document of context.scan(heldCollectionOf(context, oldStream), HELD_PAGE_SIZE)) {
    const oldHeldMessage = decodeOldHeld(document);
    if (source !== '' && oldHeldMessage.source !== source) {
      throw new UpgradeProblem(
        'OTHER_SUBSCRIPTION',
        `This stream holds a message from "${oldHeldMessage.source}", but you passed "${source}". Correct the pair, or pass CONSUMER= if the consumer's streams span several subscriptions.`,
      );
    }
    heldCount += 1;
  }
  return heldCount;
}

const copyHeld = (
  context: MoveContext,
  oldStream: DocumentReference,
  stream: DocumentReference,
): Promise<void> =>
  forEachWithConcurrency(
    HELD_CONCURRENCY,
    context.scan(heldCollectionOf(context, oldStream), HELD_PAGE_SIZE),
    (document) => {
      const oldHeldMessage = decodeOldHeld(document);
      const targetDocument = heldDocumentOf(context, stream, oldHeldMessage.number);
      return context.commit((batch) => batch.set(targetDocument, heldFields(oldHeldMessage)));
    },
  );

async function deleteOldHeld(context: MoveContext, oldStream: DocumentReference): Promise<void> {
  await forEachWithConcurrency(
    HELD_CONCURRENCY,
    context.scan(selectFields(heldCollectionOf(context, oldStream))),
    ({ ref }) => context.commit((batch) => batch.delete(ref)),
  );
  await context.commit((batch) => batch.update(oldStream, { hasHeld: FieldValue.delete() }));
}

const streamRestartedProblem = (
  key: string,
  oldLast: number,
  newLast: unknown,
  stream: DocumentReference,
): UpgradeProblem =>
  new UpgradeProblem(
    'STREAM_RESTARTED',
    `The new release has already restarted stream ${JSON.stringify(key)}. The old stream is done up to number ${oldLast}, the new one up to ${String(newLast)}. Stop the consumer, and run the command once more, which moves the new stream's held messages out of its document. Then choose one. ` +
      `To continue the old stream, delete only the document ${stream.path}, not its subcollection: the held messages of both streams are kept. ` +
      'To keep the new stream, delete this old document: its held messages are never delivered. Then run the command again.',
  );
