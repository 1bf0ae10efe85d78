/**
 * Decodes the first release's order keys and held messages (formats 1 and 2). Each function renames the old fields and
 * passes them to the current decoder, which validates them. Both throw UpgradeProblem for an unusable document.
 */
import { type QueryDocumentSnapshot, Timestamp } from '@google-cloud/firestore';
import { hashOf } from '../core/hash.ts';
import { heldMessage, streamState } from '../order/firestore/documents.ts';
import { millisOf, toSortableTime } from '../order/firestore/times.ts';
import type { StreamState } from '../order/stream/stream-state.ts';
import type { HeldMessage } from '../order/stream/stream-store.ts';
import { convert } from './firestore-run.ts';

const OLD_VERSIONS = [1, 2];

export type OldStream = Readonly<{ consumer: string; key: string; state: StreamState }>;

/** Other values pass through for the decoder to judge. */
const toSortable = (time: unknown): unknown =>
  time instanceof Timestamp ? toSortableTime('', millisOf(time)) : time;

/** The state's `held` is 0, because the old document has no count. */
export const decodeOldStream = (document: QueryDocumentSnapshot): OldStream =>
  convert(document, OLD_VERSIONS, (oldFields) => {
    const { consumer, key, last, run, halted } = oldFields;
    if (typeof consumer !== 'string' || typeof key !== 'string' || hashOf(consumer, key) !== document.id) {
      throw new Error('its consumer and key do not match its ID');
    }
    const hashes = typeof run?.behind === 'string' ? [run.hash, ...run.behind.split(' ')] : [run?.hash];
    const renamedFields = {
      ...oldFields,
      v: 3,
      commit: 'upgrade',
      held: 0,
      suspectsTo: 0,
      // The numbers that may have been running when the lease's owner stopped.
      leaseTo: Math.max(last + 1, run ? run.number + hashes.length - 1 : 0),
      epoch: oldFields['epoch'] ?? null,
      repairedAt: oldFields['repairedAt'] ?? null,
      readyAt: toSortable(oldFields['readyAt']),
      waitingSince: toSortable(oldFields['waitingSince']),
      blocked: halted ? { ...halted, at: toSortable(halted.at) } : null,
      run: run && { number: run.number, hashes: typeof run.hash === 'string' ? hashes.join(' ') : null },
      recentHashes: oldFields['ring'],
    };
    return { consumer, key, state: streamState({ ref: document.ref, data: () => renamedFields }) };
  });

export const decodeOldHeld = (document: QueryDocumentSnapshot): HeldMessage =>
  convert(document, OLD_VERSIONS, (oldFields) =>
    heldMessage({ ref: document.ref, data: () => ({ ...oldFields, v: 3 }) }),
  );
