import type { GoogleProject } from '../google/google-project.ts';

export type Problem = Readonly<{
  text: string;
  isCertain?: boolean;
  /** Each tool stops for the problem later, with its own remedy. It is listed only if the preflight stops first. */
  isReportedLater?: boolean;
}>;

export type Check = Readonly<{
  /** The setting that the check is about. */
  keys: readonly string[];
  /** Completes the sentence "Cannot check …". */
  subject: string;
  run(google: GoogleProject): Promise<Problem | undefined>;
}>;
