import type { GoogleProject } from '../google/google-project.ts';

export type Problem = Readonly<{ text: string; isCertain?: boolean }>;

export type Check = Readonly<{
  /** The setting that the check is about. */
  keys: readonly string[];
  /** Completes the sentence "Cannot check …". */
  subject: string;
  run(google: GoogleProject): Promise<Problem | undefined>;
}>;
