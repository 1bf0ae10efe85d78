/**
 * The `once` stage: deduplication with in-memory claims that follow the Firestore protocol. Each store call is a step.
 */
import {
  documentClaims,
  type ClaimDocuments,
  type ClaimWrite,
  type FoundClaim,
} from '../../../dedup/document-claims.ts';
import { dedup } from '../../../dedup/dedup.ts';
import { memoryDocuments } from '../../../dedup/memory.ts';
import { storeUnavailable } from '../../../core/errors.ts';
import { guarded } from '../../../guarded.ts';
import type { Handler, Middleware } from '../../../core/handler.ts';
import type { Clock } from '../../../core/clock.ts';
import type { Machine } from '../machine.ts';
import { DEAD_LETTER_TOPIC } from '../observed.ts';
import { currentName, deliverTo, type Ground, type Stage, watched } from '../stage.ts';

/** The timeout for a store call that hangs. */
export const STORE_TIMEOUT_MS = 5_000;

/** De-duplication over documents that fail: `dedup`, or what is put in its place on purpose. */
export type Once = (documents: ClaimDocuments, parts: OnceParts) => Middleware;

type OnceParts = Readonly<{ clock: Clock; guardClock: Clock; newId: () => string }>;

export const dedupOver: Once = (documents, { clock, guardClock, newId }) =>
  dedup(documentClaims(documents, guardClock, STORE_TIMEOUT_MS), { clock, newId });

/** The kit's own tests pass a mutant. */
export const onceStage = (once: Once = dedupOver): Stage<Handler> => ({
  open(ground) {
    const store = memoryDocuments({ clock: ground.world.clock });
    return {
      start(machine, publisher, handler) {
        const { clock, newId } = machine;
        const documents = claimSteps(store, machine, 'once', ground);
        const handle = guarded(watched(ground, handler, { endsBy: 'ack', isLeased: true }), {
          publisher,
          deadLetterTopic: DEAD_LETTER_TOPIC,
          once: once(documents, { clock, guardClock: clock, newId }),
        });
        return {
          deliver: deliverTo(handle, machine),
        };
      },
    };
  },
});

/** Documents of claims as a process sees them. */
export function claimSteps<Documents extends ClaimDocuments>(
  documents: Documents,
  machine: Machine,
  prefix: string,
  ground: Ground,
): Documents {
  const lost = storeUnavailable;
  const about = (): string => currentName(ground);
  const written = (name: string, write: ClaimWrite, apply: () => ReturnType<ClaimDocuments['create']>) => {
    const message = ground.world.current()?.message;
    return machine.call({
      name: `${prefix}/${name}`,
      kind: 'write',
      about: () => `${prefix}/${name} ${about()}`,
      async apply() {
        const answer = await apply();
        if (write.kind === 'done' && answer.kind === 'written' && message !== undefined)
          ground.observed.recorded(message);
        return answer;
      },
      answer: (answer) => {
        if (answer.kind === 'refused')
          return write.kind === 'claim' ? 'a record already exists' : 'rejected: the claim was lost';
        return write.kind === 'claim' ? `claimed, token ${documents.tokenOf(answer.revision)}` : 'ok';
      },
      lost,
    });
  };
  return {
    ...documents,
    create: (key, write) => written(NAMES[write.kind], write, () => documents.create(key, write)),
    update: (key, revision, write) =>
      written(NAMES[write.kind], write, () => documents.update(key, revision, write)),
    read: (key) =>
      machine.call({
        name: `${prefix}/look`,
        kind: 'read',
        about: () => `${prefix}/look ${about()}`,
        apply: () => documents.read(key),
        answer: textOf,
        lost,
      }),
    remove: (key, revision) =>
      machine.call({
        name: `${prefix}/release`,
        kind: 'write',
        about: () => `${prefix}/release ${about()}`,
        apply: () => documents.remove(key, revision),
        answer: (answer) => answer,
        lost,
      }),
  };
}

const NAMES: Readonly<Record<ClaimWrite['kind'], string>> = {
  claim: 'claim',
  renewal: 'renew',
  done: 'complete',
};

function textOf(found: FoundClaim): string {
  if (found.kind !== 'found') return found.kind;
  const { record, readAtMs } = found;
  if (record.state === 'done') return 'done';
  const leftMs = record.sinceMs + record.leaseMs - readAtMs;
  return leftMs > 0 ? `claimed, for ${(leftMs / 1_000).toFixed(3)} s more` : 'claimed, lease expired';
}
