/** The options for creating a database. */
import type { Change } from '../values/doc.ts';
import type { IndexEntryCheck } from '../indexing/index-entry-limits.ts';
import type { Microseconds } from '../values/time.ts';

export type DatabaseOptions = Readonly<{
  /** Called after each commit with its changes, but not for restored documents. It must not throw. */
  onWritten?: (changes: readonly Change[]) => void;
  /** A lower bound for commit times: every commit gets a later timestamp. Default: 0. */
  after?: Microseconds;
  /** Checks the index entries of each written document. By default, only the automatic indexes are checked. */
  checkEntries?: IndexEntryCheck;
}>;
