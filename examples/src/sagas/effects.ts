/**
 * Logs the participants' effects independently of the library's records, so that they can be counted.
 *
 * Each effect appends a line to a file before the commit, so a crash cannot lose it. The commit includes a document
 * with the same ID, and a line counts only if its document exists. A transaction that ran twice leaves two lines and
 * one document.
 */
import { randomUUID } from 'node:crypto';
import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import type { Firestore, Transaction } from '@google-cloud/firestore';

export type Effect = Readonly<{
  order: string;
  step: string;
  what: 'do' | 'undo';
}>;

type Line = Effect & Readonly<{ run: string }>;

export type Effects = Readonly<{
  /** Call this in the step's transaction, after the last read. */
  note(transaction: Transaction, effect: Effect): void;
}>;

const COLLECTION = 'food-effects';

/** Records nothing if `file` is undefined. */
export function effectsIn(file: string | undefined, firestore: Firestore): Effects {
  return {
    note(transaction, effect) {
      if (file === undefined) return;
      const run = randomUUID();
      appendFileSync(file, `${JSON.stringify({ run, ...effect } satisfies Line)}\n`);
      transaction.create(firestore.collection(COLLECTION).doc(run), { ...effect });
    },
  };
}

export type Counted = Readonly<{
  /** The effects that were committed. */
  effects: readonly Effect[];
  /** The number of lines whose transaction did not commit, because of a crash, contention or a rejected step. */
  dropped: number;
}>;

/** Rejects if a committed effect has no line in the file, because the count would then be incomplete. */
export async function countEffects(file: string, firestore: Firestore): Promise<Counted> {
  const text = existsSync(file) ? readFileSync(file, 'utf8') : '';
  const lines = text
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => JSON.parse(line) as Line);
  const { docs } = await firestore.collection(COLLECTION).get();
  const committed = new Set(docs.map(({ id }) => id));
  const counted = lines.filter(({ run }) => committed.has(run));
  if (counted.length !== committed.size) {
    throw new Error(`${committed.size} commits have ${counted.length} lines in ${file}`);
  }
  return { effects: counted, dropped: lines.length - counted.length };
}
