/** The fields of a stream's document that keep an older release from misreading it. */
import type { DocumentData } from '@google-cloud/firestore';
import { STREAM_FORMAT_VERSION } from '../stream/stream-state.ts';
import type { StreamChange } from '../stream/stream-store.ts';

/** An older release would pass a held number 0 and strand it. This version makes that release retry instead. */
export const HOLDS_ZERO_FORMAT_VERSION = 4;

/** An older release would pass over inline messages, and this version makes it retry too. */
export const HOLDS_INLINE_FORMAT_VERSION = 5;

/** A reader accepts version 5 only with `inlineCommit`. */
export function versionFields(change: StreamChange): DocumentData {
  const v = formatVersionAfter(change);
  return { inlineCommit: change.patch.commit, ...(v !== undefined && { v }) };
}

/** Undefined if the change keeps the version. A stream that holds number 0 has no inline messages. */
function formatVersionAfter({ patch, create = [], remove = [] }: StreamChange): number | undefined {
  if (patch.inline?.length) return HOLDS_INLINE_FORMAT_VERSION;
  if (create.some(({ number }) => number === 0)) return HOLDS_ZERO_FORMAT_VERSION;
  return remove.includes(0) || patch.inline !== undefined ? STREAM_FORMAT_VERSION : undefined;
}
