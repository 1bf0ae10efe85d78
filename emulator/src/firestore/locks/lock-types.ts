/**
 * Types of the lock table. An owner is a transaction or a single write. It holds shared locks on everything it has read
 * until it ends, and other owners' conflicting requests wait for it.
 */

export type LockOwner = {
  /** A smaller value means an older owner. */
  readonly age: number;
  readonly documents: Set<string>;
  /**
   * True if this owner is a retried transaction. Its reads take exclusive locks, so that it does not run into a second
   * conflict.
   */
  readonly isExclusive: boolean;
  /**
   * The earlier attempt that this owner retries. The attempt may still be active, but this owner does not wait for it.
   */
  readonly predecessor: LockOwner | undefined;
  /** The owner's waiting requests. */
  readonly requests: Set<LockRequest>;
  /** Whether the owner has ever held a lock that other owners could wait for. */
  hasHeld: boolean;
  /** Called just before the lock table aborts this owner. */
  readonly onAbort: (error: Error) => void;
};

export type LockRequest = {
  /** The request's position in arrival order. */
  readonly number: number;
  readonly owner: LockOwner;
  /** True if the request needs exclusive locks. Otherwise it shares its locks with other readers. */
  readonly isChange: boolean;
  /** The documents whose queues contain this request. */
  documents: readonly string[];
  /**
   * The owners that this request waits for. `holders` contains the owners of conflicting locks. `ahead` contains the
   * owners whose requests are earlier in a queue.
   */
  holders: Set<LockOwner>;
  ahead: Set<LockOwner>;
  settled: boolean;
};

/**
 * Describes the locks that a request needs. The lock table evaluates this description again each time it tries to grant
 * the request. `R` is the type of a query range, and `C` is the type of a document change.
 */
export type LockAttempt<R, C, T> = Readonly<{
  /**
   * The query range to read, known before the documents are looked up. The request waits behind earlier requests that
   * would write into this range.
   */
  range?: R;
  /** Returns the documents to lock and the range in which they were found. */
  look(): Readonly<{ documents: readonly string[]; range?: R }>;
  /**
   * Returns the changes that the request would make. It is called once no other owner blocks the documents. If it
   * throws, the request fails.
   */
  plan?(): readonly C[];
  /** Runs as soon as the request has all its locks. */
  run(): T;
  /** If true, the owner ends after this request and its locks are released. */
  isLast?: boolean;
}>;

export type LockRules<R, C> = Readonly<{
  overlap(a: R, b: R): boolean;
  alters(change: C, range: R): boolean;
}>;

export type WaitingRequest<R, C> = LockRequest & {
  readonly attempt: LockAttempt<R, C, unknown>;
  /** The changes that the latest call to `attempt.plan` returned. */
  changes: readonly C[];
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: unknown) => void;
  /** Cancels the request's timeout and removes its abort listener. */
  forget: () => void;
};

export const isBlocked = (request: LockRequest): boolean => request.holders.size + request.ahead.size > 0;
