/** The storage of the in-memory outbox: documents with a version that changes on every write. */
import type { Row, StreamRef } from '../rows.ts';

/** Intercepts store requests, so that a test can lose, delay or repeat them. */
export type Network = <Value>(request: string, send: () => Promise<Value>) => Promise<Value>;

export type MemoryRow = Readonly<{
  row: Row;
  /** The number of rows in its slot. */
  count: number;
  state: 'pending' | 'sent' | 'failed';
  createdMs: number;
  /** When the row is due. Undefined if passes should not find it. */
  dueMs: number | undefined;
  owner: string | undefined;
  untilMs: number;
  /** True if the writer got this lease with its commit. */
  isWriters: boolean;
  attempts: number;
  nextTryMs: number;
  isSkipped?: true;
  failure?: Readonly<{ code: string; text: string }>;
}>;

/** Stands in for the rows of a parked stream. */
export type ParkedStreamEntry = Readonly<{ ref: StreamRef; createdMs: number; dueMs: number }>;

export type Document = Readonly<{ value: unknown; version: number }>;

export type Table = Readonly<{
  get(name: string): Document | undefined;
  put(name: string, value: unknown): number;
  remove(name: string): void;
  rows(): readonly MemoryRow[];
  named(prefix: string): readonly Readonly<{ name: string; value: unknown }>[];
}>;

export function memoryTable(): Table {
  const documents = new Map<string, Document>();
  let lastVersion = 0;
  const findByPrefix = (prefix: string) =>
    [...documents].filter(([name]) => name.startsWith(prefix)).map(([name, { value }]) => ({ name, value }));
  return {
    get: (name) => documents.get(name),
    put(name, value) {
      lastVersion += 1;
      documents.set(name, { value, version: lastVersion });
      return lastVersion;
    },
    remove: (name) => void documents.delete(name),
    rows: () => findByPrefix('row/').map(({ value }) => value as MemoryRow),
    named: findByPrefix,
  };
}

/** Returns newly committed rows. In a group, only the first row is due. */
export function newMemoryRows(
  rows: readonly Row[],
  nowMs: number,
  lease: Readonly<{ owner: string; untilMs: number }> | undefined,
): readonly MemoryRow[] {
  return rows.map((row, index): MemoryRow => {
    const isGroupFollower = row.group !== undefined && index > 0;
    return {
      row,
      count: rows.length,
      state: 'pending',
      createdMs: nowMs,
      dueMs: isGroupFollower ? undefined : nowMs,
      owner: isGroupFollower ? undefined : lease?.owner,
      untilMs: isGroupFollower ? 0 : (lease?.untilMs ?? 0),
      isWriters: !isGroupFollower && lease !== undefined,
      attempts: 0,
      nextTryMs: 0,
    };
  });
}
