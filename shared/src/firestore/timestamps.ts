/** Helpers for Firestore timestamps, and for using a document's update time as its version in conditional writes. */
import type { Precondition, Timestamp, WriteResult } from '@google-cloud/firestore';
import type { Calls } from './calls.ts';
import { isPreconditionFailure } from './errors.ts';
import type { FirestoreSdk } from './client-sdk.ts';

/** By shape, because `instanceof` is false for another copy of the package. Stored maps have no methods. */
export const isTimestamp = (value: unknown): value is Timestamp =>
  typeof (value as Partial<Timestamp> | null | undefined)?.toMillis === 'function';

/** Rounded up, so that nothing is due before its time. */
export const timestampAt = (sdk: FirestoreSdk, milliseconds: number): Timestamp =>
  sdk.Timestamp.fromMillis(Math.ceil(milliseconds));

/** Formats an update time as its seconds followed by nine digits of nanoseconds. */
export const toVersion = (time: Timestamp): string =>
  `${time.seconds}${String(time.nanoseconds).padStart(9, '0')}`;
export const versionToTimestamp = (sdk: FirestoreSdk, version: string): Timestamp =>
  new sdk.Timestamp(Number(version.slice(0, -9)), Number(version.slice(-9)));
/** The precondition that the document still has this version. */
export const versionPrecondition = (sdk: FirestoreSdk, version: string): Precondition => ({
  lastUpdateTime: versionToTimestamp(sdk, version),
});

/** Runs a conditional write. Resolves with the new version, or with undefined if the precondition failed. */
export const createConditionalWriter =
  ({ call }: Calls) =>
  async (name: string, write: () => Promise<WriteResult | undefined>): Promise<string | undefined> => {
    try {
      const result = await call(name, write);
      return result === undefined ? undefined : toVersion(result.writeTime);
    } catch (error) {
      if (isPreconditionFailure(error)) return undefined;
      throw error;
    }
  };
