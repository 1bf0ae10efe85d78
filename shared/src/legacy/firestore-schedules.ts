/** Deprecated options of `pubsub-guarantees/schedules/firestore`. */
import type { Firestore } from '@google-cloud/firestore';
import type { Duration } from '../core/duration.ts';
import * as current from '../schedules/firestore/index.ts';
import { withRenamedOptions } from './rename.ts';

export type FirestoreLedgerOptions = current.FirestoreLedgerOptions &
  Readonly<{
    /** @deprecated Use `retention`. */
    endedRetention?: Duration;
  }>;

export const firestoreLedger: typeof current.firestoreLedger &
  ((firestore: Firestore, options?: FirestoreLedgerOptions) => ReturnType<typeof current.firestoreLedger>) =
  withRenamedOptions(current.firestoreLedger, 1, { endedRetention: 'retention' });
