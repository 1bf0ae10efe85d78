/** Types that describe a database read. */
import type { View } from '../storage/documents.ts';
import type { QueryRange } from '../query/query-run.ts';
import type { Microseconds } from '../values/time.ts';
import type { TransactionOptions } from './transactions.ts';

/** The consistency that a read requests. */
export type ConsistencySelector =
  | Readonly<{ kind: 'strong' }>
  | Readonly<{ kind: 'transaction'; id: Uint8Array }>
  | Readonly<{ kind: 'newTransaction'; options: TransactionOptions }>
  | Readonly<{ kind: 'readTime'; time: Microseconds }>;

/**
 * A read operation. `look` returns the result for a view, and the documents and range that a read-write transaction
 * must lock.
 */
export type ReadOperation<T> = Readonly<{
  range?: QueryRange;
  look(view: View): Readonly<{ documents: readonly string[]; range?: QueryRange; result: T }>;
}>;
