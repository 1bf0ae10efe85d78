/**
 * Stores a stream's erased numbers as one string, because an array would create an index entry for each.
 *
 * In a document of 0.17.0, `skipped` also has the nearest erased numbers after `last`. Readers drop those ranges.
 */
import type { DocumentData } from '@google-cloud/firestore';
import type { ErasedNumber, Range, StreamPatch, StreamState } from '../stream/stream-state.ts';

export const encodeErased = (erased: readonly ErasedNumber[]): string =>
  erased.map(({ number, hashes }) => [number, ...hashes].join(':')).join(' ');

export const isErasedField = (value: unknown): boolean =>
  typeof value === 'string' && (value === '' || value.split(' ').every((entry) => /^\d+:./.test(entry)));

const decodeErased = (text: string): readonly ErasedNumber[] =>
  (text === '' ? [] : text.split(' ')).map((entry) => {
    const [number, ...hashes] = entry.split(':');
    return { number: Number(number), hashes };
  });

/** Reads a validated document that has the field `erased`. */
export const readErased = (data: DocumentData): Pick<StreamState, 'erased' | 'skipped'> => ({
  erased: decodeErased(data.erased),
  skipped: passedRanges(data.skipped, data.last),
});

/**
 * Rewrites `skipped` if a stream with erased numbers moves. A stored range after `last` would otherwise count as skipped,
 * even if another message has run under that number.
 */
export const withoutRangesAhead = (state: StreamState, patch: StreamPatch): StreamPatch =>
  state.erased === undefined || patch.last === undefined ? patch : { skipped: state.skipped, ...patch };

/** The ranges that the stream has passed. If 0.16.0 has also written the document, they can overlap and be out of order. */
function passedRanges(stored: readonly Range[], last: number): readonly Range[] {
  const ranges: Range[] = [];
  for (const { from, to } of stored.toSorted((left, right) => left.from - right.from || right.to - left.to)) {
    const range = { from: Math.max(from, (ranges.at(-1)?.to ?? -1) + 1), to: Math.min(to, last) };
    if (range.from <= range.to) ranges.push(range);
  }
  return ranges;
}
