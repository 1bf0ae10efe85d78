/**
 * Names of cases. A fault is a step and what goes wrong there, `once/complete#1=crash-before`; a case is its faults in
 * the order in which they strike, joined by commas; `none` is the case without one. A step is `NAME#N`: the N-th call of
 * that name in the first delivery. `@2` behind it stands for the second delivery, `@relay1` for the first pass of a relay.
 */
import { refusedAs } from '../../core/errors.ts';

/** What can go wrong at a step. */
export const FAULT_KINDS = [
  /** The process dies, and the call is not made. */
  'crash-before',
  /** The call is applied; then the process dies, and gets no answer. */
  'crash-after',
  /** The call is applied, and its answer is lost: an error. */
  'lost-reply',
  /** The call is not applied: an error. */
  'error',
  /** A second delivery, or pass, starts at this step, in another process. */
  'duplicate',
  /** Delivered once more after its end. */
  'again',
  /** The process does nothing for longer than its lease and its delivery, and then goes on with this step. */
  'stall',
  /** An error now; the call is applied when its caller has given up. Of a message: it comes behind all others. */
  'late',
] as const;

export type FaultKind = (typeof FAULT_KINDS)[number];

export type PlannedFault = Readonly<{ step: string; kind: FaultKind }>;

const NONE = 'none';

const nameOfFault = ({ step, kind }: PlannedFault): string => `${step}=${kind}`;

export const nameOfCase = (faults: readonly PlannedFault[]): string =>
  faults.length === 0 ? NONE : faults.map(nameOfFault).join(',');

const FAULT = /^([^\s=,#@]+#[1-9]\d*(?:@[a-z-]*[1-9]\d*)?)=([a-z-]+)$/;

/** Throws ConfigError for a text that is no name. `path` is where it comes from. */
export function parseCase(path: string, text: string): readonly PlannedFault[] {
  if (text.trim() === NONE) return [];
  return text.split(',').map((part) => {
    const [, step, kind] = FAULT.exec(part.trim()) ?? [];
    const known = FAULT_KINDS.find((one) => one === kind);
    if (step !== undefined && known !== undefined) return { step, kind: known };
    const accepted = `none, or STEP#N=FAULT, several joined by commas, where FAULT is ${FAULT_KINDS.join(', ')}`;
    throw refusedAs(path, JSON.stringify(part), accepted);
  });
}
