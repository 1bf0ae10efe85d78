/** The log of injected faults, in decision order. When it is full, the oldest record is dropped. */
import type { ActionType, Service } from './plan.ts';

export type FaultRecord = Readonly<{
  /** The record's number, counted from 1 since the plan was set. */
  sequence: number;
  /** The time on the stack's clock, in milliseconds since the epoch. */
  timeMs: number;
  service: Service;
  method: string;
  resource: string;
  /** The number of the call, counted from 1 for this method and resource. */
  n: number;
  /** The index of the rule in the plan, or null for a restart that was requested directly. */
  rule: number | null;
  action: ActionType;
  /** If set, the fault was not injected, and this string gives the reason. */
  skipped?: string;
}>;

export type FaultLog = Readonly<{
  add(record: Omit<FaultRecord, 'sequence'>): void;
  all(): readonly FaultRecord[];
  dropped(): number;
  clear(): void;
}>;

/** This many records take about 20 MB. */
const MAX_RECORDS = 100_000;

export function createFaultLog(maxRecords = MAX_RECORDS): FaultLog {
  let records: FaultRecord[] = [];
  /** The index of the oldest record. Shifting the array on every addition would be too slow. */
  let oldestIndex = 0;
  let lastSequence = 0;
  return {
    add(record) {
      lastSequence += 1;
      records.push({ sequence: lastSequence, ...record });
      if (records.length - oldestIndex > maxRecords) oldestIndex += 1;
      if (oldestIndex > maxRecords) {
        records = records.slice(oldestIndex);
        oldestIndex = 0;
      }
    },
    all: () => records.slice(oldestIndex),
    dropped: () => lastSequence - (records.length - oldestIndex),
    clear() {
      records = [];
      oldestIndex = 0;
      lastSequence = 0;
    },
  };
}
