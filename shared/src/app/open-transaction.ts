/** One run of a transaction's callback: the effects that it adds, and the calls that would escape it. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { optionError, PermanentError } from '../core/errors.ts';
import { propertyOf } from '../core/format-value.ts';
import type { Check } from '../core/options.ts';
import type { Savepoints } from './database.ts';

/** All apps share it, because a call to a second app escapes the transaction too. */
const enclosingTransaction = new AsyncLocalStorage<OpenTransaction<unknown> | undefined>();

const REMEDIES = {
  'app.publish': 'Pass { transaction } to the app that opened it',
  'app.enqueue': 'Pass { transaction } to the app that opened it',
  'saga.start': 'Pass { transaction } to the app that opened it',
  'app.transaction': 'Use the outer transaction instead',
} as const;

/** The transaction reports the error too, so it need not end the process as an unhandled rejection. */
export function handled<Result>(promise: Promise<Result>): Promise<Result> {
  promise.catch(() => {});
  return promise;
}

export class OpenTransaction<Effect> {
  readonly #savepoints: Savepoints | undefined;
  #effects: Promise<Effect>[] = [];
  #escapeError: PermanentError | undefined;
  #hasEnded = false;

  constructor(savepoints: Savepoints | undefined) {
    this.#savepoints = savepoints;
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /**
   * Calls `callback`. If `isKept` accepts its result, also returns the effects that no savepoint has withdrawn, and
   * rejects if one of them has failed.
   */
  async run<Result>(
    callback: () => Result | PromiseLike<Result>,
    isKept: (result: Result) => boolean,
  ): Promise<Readonly<{ result: Result; effects: readonly Effect[] }>> {
    const [settlement] = await Promise.allSettled([enclosingTransaction.run(this, async () => callback())]);
    this.#hasEnded = true;
    // A timer that the callback has started keeps this object alive.
    const effects = this.#effects;
    this.#effects = [];
    if (this.#escapeError !== undefined) throw this.#escapeError;
    if (settlement.status === 'rejected') throw settlement.reason;
    const result = settlement.value;
    if (effects.length === 0 || !isKept(result)) return { result, effects: [] };
    const withdrawn = await this.#savepoints?.findWithdrawn();
    return { result, effects: await Promise.all(effects.filter((_, index) => !withdrawn?.has(index))) };
  }

  /** The effect takes its place at once, so a call without `await` keeps its order and can still fail the transaction. */
  add<Added extends Effect>(effect: Promise<Added>, transaction: object): Promise<Added> {
    const index = this.#effects.push(handled(effect)) - 1;
    const mark = this.#savepoints?.mark(index, transaction);
    return mark === undefined ? effect : handled(mark.then(() => effect));
  }

  /** Fails the transaction even if the caller catches the error. Otherwise its data could commit without the effect. */
  rejectEscape(call: keyof typeof REMEDIES): Promise<never> {
    // A ConfigError counts as an outage, so it would never end in a dead letter.
    const error = new PermanentError(
      'INVALID_OPTION',
      `${call} was called inside app.transaction, an inbox handler or a saga step, but would not roll back with it. ${REMEDIES[call]}, or pass { transaction: false } if the call should survive a rollback.`,
    );
    this.#escapeError ??= error;
    return handled(Promise.reject(error));
  }
}

/** Whether the options of a call have `transaction: false`. */
export const optsOut = (options: unknown): boolean => propertyOf(options, 'transaction') === false;

/** Checks the option `transaction` of a call that cannot join a transaction. */
export const checkOptOut: Check = (path, value) => {
  if (value !== false) throw optionError(path, value, 'false');
};

/** Runs a call that takes effect by itself. Inside an open transaction, it rejects unless its options opt out. */
export function runImmediately<Result>(
  call: keyof typeof REMEDIES,
  options: unknown,
  run: () => Promise<Result>,
): Promise<Result> {
  const enclosing = enclosingTransaction.getStore();
  if (enclosing === undefined || enclosing.hasEnded) return run();
  // The call can wake a job worker, whose handlers must not count as part of the transaction.
  return optsOut(options) ? enclosingTransaction.run(undefined, run) : enclosing.rejectEscape(call);
}
