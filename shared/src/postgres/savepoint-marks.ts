/**
 * Finds the effects that a rollback to a savepoint has withdrawn, whichever client sent the rollback.
 *
 * Each effect writes its index to a transaction-local setting, and remembers the previous value. A rollback restores the
 * setting, so the chain from its last value leads through exactly the remaining effects. The setting ends with the
 * transaction, which makes it safe with PgBouncer.
 */
import { systemClock } from '../core/clock.ts';
import { PermanentError } from '../core/errors.ts';
import { propertyOf } from '../core/format-value.ts';
import type { PostgresRow } from './client-types.ts';
import { isFromServer } from './errors.ts';

const SETTING = 'pubsub_guarantees.effect';
const CURRENT_MARK_SQL = `coalesce(current_setting('${SETTING}', true), '')`;

/** An SQL expression for the start of a transaction. Without its value, `RESET ALL` would look like a rollback. */
export const START_MARKS_SQL = `set_config('${SETTING}', coalesce(nullif(${CURRENT_MARK_SQL}, ''), 'none'), true)`;
/** The same as a statement, which does not rule out a later `SET TRANSACTION ISOLATION LEVEL`. */
export const START_MARKS_STATEMENT = `set local ${SETTING} = 'none'`;

const READ_SQL = `select ${CURRENT_MARK_SQL} as mark`;
const MARK_SQL = `with previous as materialized (${READ_SQL})
  select mark, set_config('${SETTING}', $1::text, true) as next from previous`;

/** A mark that takes longer is probably queued behind a cursor. */
const MAX_WAIT_MS = 50;

/** Sends a statement at once, so that it precedes the caller's next statement. Rejects with the library's errors. */
export type SendStatement = (text: string, values: string[]) => Promise<readonly PostgresRow[]>;

export class SavepointMarks {
  readonly #send: SendStatement;
  /** By the effect's index. It is undefined if the server rejected the mark. */
  readonly #previousMarks = new Map<string, Promise<string | undefined>>();
  readonly #runningStatements = new Set<Promise<unknown>>();
  /** For each effect without a mark of its own, the index of the effect whose mark it shares. */
  readonly #sharedMarks = new Map<number, number>();
  #runningMark: Readonly<{ index: number; wait: Promise<void> }> | undefined;

  constructor(send: SendStatement) {
    this.#send = send;
  }

  async add(index: number): Promise<void> {
    const statement = this.#readMark(MARK_SQL, [String(index)]);
    // After an error from the server, the transaction can only continue with a rollback that includes this effect.
    const previousMark = statement.catch((error: unknown) =>
      isFromServer(propertyOf(error, 'cause')) ? undefined : Promise.reject(error),
    );
    this.#previousMarks.set(String(index), previousMark);
    const settlement: Promise<unknown> = Promise.allSettled([previousMark]).then(() =>
      this.#runningStatements.delete(settlement),
    );
    this.#runningStatements.add(settlement);
    await statement;
  }

  /**
   * Like `add`, for a client that queues statements behind an open cursor. The cursor's loop may await this call, so the
   * wait is limited. Effects share a running mark, because no later statement can have finished before it.
   */
  addWithoutBlocking(index: number): Promise<void> {
    if (this.#runningMark !== undefined) {
      this.#sharedMarks.set(index, this.#runningMark.index);
      return this.#runningMark.wait;
    }
    const wait = new Promise<void>((resolve, reject) => {
      const cancelTimeout = systemClock().after(MAX_WAIT_MS, resolve);
      const finish = (): void => {
        cancelTimeout();
        this.#runningMark = undefined;
      };
      this.add(index).finally(finish).then(resolve, reject);
    });
    this.#runningMark = { index, wait };
    return wait;
  }

  /** Resolves when the marks that were added so far have been sent. Never rejects. */
  async settled(): Promise<void> {
    await Promise.all(this.#runningStatements);
  }

  /** Sends no statement if there is no mark. */
  async findWithdrawn(): Promise<ReadonlySet<number>> {
    if (this.#previousMarks.size === 0) return new Set();
    const links = new Map<string, string | undefined>();
    for (const [mark, previous] of this.#previousMarks) links.set(mark, await previous);
    let mark: string | undefined = await this.#readMark(READ_SQL, []);
    const starts = new Set(
      [mark, ...links.values()].filter((value) => value !== undefined && !links.has(value)),
    );
    if (starts.size > 1) {
      const text = 'The transaction ran RESET ALL, which erases the record of its messages and jobs.';
      throw new PermanentError('STORE_REFUSED', `${text} Use SET LOCAL, or reset each setting by name.`);
    }
    while (mark !== undefined) {
      const previous: string | undefined = links.get(mark);
      links.delete(mark);
      mark = previous;
    }
    const withdrawn = new Set([...links.keys()].map(Number));
    for (const [index, owner] of this.#sharedMarks) if (withdrawn.has(owner)) withdrawn.add(index);
    return withdrawn;
  }

  async #readMark(text: string, values: string[]): Promise<string> {
    // The first column is read by its position, because an ORM may rename it.
    const [row = {}] = await this.#send(text, values);
    return String(Object.values(row)[0]);
  }
}
