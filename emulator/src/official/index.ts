/** Finds, starts and stops Google's own emulators, if they are installed. */
export {
  type FindOptions,
  type FoundOfficial,
  findOfficial,
  type MissingOfficial,
} from './find.ts';
export type { OfficialService } from './jars.ts';
export {
  type OfficialFirestore,
  type OfficialOptions,
  type OfficialPubsub,
  type RunningOfficial,
  startOfficialFirestore,
  startOfficialPubsub,
} from './start.ts';
