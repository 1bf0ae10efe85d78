/** Upgrades schedule entries from format 1, in place. */
import { FieldValue } from '@google-cloud/firestore';
import { entryOf, fieldsOf } from '../schedules/firestore/entries.ts';
import { LEDGER_TIMES } from '../schedules/ledger.ts';
import { dueIndexKey } from '../core/shards.ts';
import { type UpgradeRun, upgradeInPlace } from './firestore-run.ts';
import { LIBRARY_SDK } from './firestore-sdk.ts';

/** `<consumer hash>/<milliseconds>/<ID>` */
const OLD_SWEEP_KEY_PATTERN = /^[^/]+\/(\d{16})\//;

export const upgradeSchedules = (run: UpgradeRun, collection: string, shards: number): Promise<void> =>
  upgradeInPlace(run, {
    kind: 'schedules',
    collection: run.firestore.collection(collection),
    oldVersions: [1],
    update(oldFields, { id, ref }) {
      const renamedFields = {
        ...oldFields,
        v: 2,
        dueAt: oldFields['instantAt'],
        inFlight: oldFields['underWay'],
        tried: null,
      };
      const entry = entryOf({ ref, data: () => renamedFields });
      if (entry === undefined) throw new Error('it has no fields');
      const sweepMs = OLD_SWEEP_KEY_PATTERN.exec(String(oldFields['sweep']))?.[1];
      return {
        ...fieldsOf(LIBRARY_SDK, id, entry, LEDGER_TIMES, shards),
        // The stored times reflect the writer's `lostAfter` and `retention`, which the upgrade does not know.
        ...(sweepMs !== undefined && { sweep: dueIndexKey(id, entry.ref.consumer, Number(sweepMs), shards) }),
        ...(oldFields['expiresAt'] !== undefined && { expiresAt: oldFields['expiresAt'] }),
        instantAt: FieldValue.delete(),
        underWay: FieldValue.delete(),
        byInstant: FieldValue.delete(),
      };
    },
  });
