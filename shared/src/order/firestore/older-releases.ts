/** The fields of a stream's document that keep an older release from misreading it, or from being locked out of it. */
import type { DocumentData, DocumentSnapshot } from '@google-cloud/firestore';
import { STREAM_FORMAT_VERSION, type StreamState } from '../stream/stream-state.ts';
import type { StreamChange } from '../stream/stream-store.ts';
import { toMillisOrNull } from './times.ts';

/** An older release would pass a held number 0 and strand it. This version makes that release retry instead. */
export const HOLDS_ZERO_FORMAT_VERSION = 4;

/** An older release would pass over inline messages, and this version makes it retry too. */
export const HOLDS_INLINE_FORMAT_VERSION = 5;
/** After an older release's write or lease, a stream holds nothing inline for this long. */
const OLDER_RELEASE_GRACE_MS = 600_000;

/**
 * The fields of a commit that concern older releases. Those do not write `inlineCommit`, so it differs from `commit`
 * after their writes.
 */
export function versionFields({ inlineFrom }: StreamState, change: StreamChange): DocumentData {
  const v = formatVersionAfter(change);
  return {
    inlineCommit: change.patch.commit,
    ...(inlineFrom !== undefined && { inlineFrom }),
    ...(v !== undefined && { v }),
  };
}

/** Undefined if the change keeps the version. A stream that holds number 0 has no inline messages. */
function formatVersionAfter({ patch, create = [], remove = [] }: StreamChange): number | undefined {
  if (patch.inline?.length) return HOLDS_INLINE_FORMAT_VERSION;
  if (create.some(({ number }) => number === 0)) return HOLDS_ZERO_FORMAT_VERSION;
  return remove.includes(0) || patch.inline !== undefined ? STREAM_FORMAT_VERSION : undefined;
}

/** An older release could not record its batch after an inline hold, and would nack the stream's next messages. */
export function inlineFromOf(
  snapshot: Partial<Pick<DocumentSnapshot, 'updateTime' | 'readTime'>>,
  data: DocumentData,
  { lease }: StreamState,
): Pick<StreamState, 'inlineFrom'> {
  const inlineFrom =
    data.inlineCommit === data.commit
      ? ((data.inlineFrom as number | undefined) ?? 0)
      : Math.max(toMillisOrNull(snapshot.updateTime) ?? 0, lease?.untilMs ?? 0) + OLDER_RELEASE_GRACE_MS;
  return inlineFrom > (toMillisOrNull(snapshot.readTime) ?? Infinity) ? { inlineFrom } : {};
}
