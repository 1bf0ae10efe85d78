/**
 * Formats and parses case names. A fault is written `STEP=KIND`, for example `once/complete#1=crash-before`. A case is
 * a comma-separated list of faults in the order they occur, or `none`.
 *
 * The step `NAME#N` is the Nth call of that name in the first delivery. The suffix `@2` selects the second delivery,
 * and `@relay1` selects the first pass of a relay.
 */
import { describedOptionError } from '../../core/errors.ts';

/** The faults that can be injected at a step. */
export const FAULT_KINDS = [
  /** The process dies, and the call is not made. */
  'crash-before',
  /** The call is applied, and then the process dies without a reply. */
  'crash-after',
  /** The call is applied, but the caller gets an error. */
  'lost-reply',
  /** The call fails without being applied. */
  'error',
  /** A second delivery or relay pass starts at this step, in another process. */
  'duplicate',
  /** The message is redelivered after its delivery has finished. */
  'again',
  /** The process freezes for longer than its lease and ack deadline, and then continues with this step. */
  'stall',
  /** The call fails now and is applied later. For a message, it arrives after all the others. */
  'late',
] as const;

export type FaultKind = (typeof FAULT_KINDS)[number];

export type PlannedFault = Readonly<{ step: string; kind: FaultKind }>;

const NO_FAULT_CASE = 'none';

const nameOfFault = ({ step, kind }: PlannedFault): string => `${step}=${kind}`;

export const nameOfCase = (faults: readonly PlannedFault[]): string =>
  faults.length === 0 ? NO_FAULT_CASE : faults.map(nameOfFault).join(',');

const FAULT_PATTERN = /^([^\s=,#@]+#[1-9]\d*(?:@[a-z-]*[1-9]\d*)?)=([a-z-]+)$/;

/** Throws ConfigError if `text` is not a case name. `path` names the source of the text in the error. */
export function parseCase(path: string, text: string): readonly PlannedFault[] {
  if (text.trim() === NO_FAULT_CASE) return [];
  return text.split(',').map((part) => {
    const [, step, kind] = FAULT_PATTERN.exec(part.trim()) ?? [];
    const faultKind = FAULT_KINDS.find((candidate) => candidate === kind);
    if (step !== undefined && faultKind !== undefined) return { step, kind: faultKind };
    const expectedText = `none, or a comma-separated list of STEP#N=FAULT, where FAULT is one of ${FAULT_KINDS.join(', ')}`;
    throw describedOptionError(path, JSON.stringify(part), expectedText);
  });
}
