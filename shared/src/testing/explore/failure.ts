/** Formats the report of a failed run: the violated invariant, the faults, the trace, the replay setting and a hint. */
import { isDeepStrictEqual } from 'node:util';
import { brandErrorClass } from '../../core/error-brand.ts';
import { ATTRIBUTE } from '../../core/attributes.ts';
import type { Message } from '../../core/message.ts';
import { nameOfCase, type PlannedFault } from './case-name.ts';
import type { RunResult } from './evaluate-run.ts';
import { type TraceLine, BUILT_IN_INVARIANTS, type Violation } from './world.ts';

/**
 * The error that `explore` rejects with. `code` is `INVARIANT_BROKEN`, or `NOT_DETERMINISTIC` if two runs of the same
 * case differ.
 */
export class ExploreError extends Error {
  static {
    brandErrorClass(ExploreError, 'ExploreError');
  }
  readonly code: 'INVARIANT_BROKEN' | 'NOT_DETERMINISTIC';
  /** The name of the failing case. Set the environment variable `EXPLORE` to it to replay the case. */
  readonly replay: string;
  /** The name of the violated invariant, which is either built in or one of yours. */
  readonly invariant: string | undefined;
  constructor(
    code: ExploreError['code'],
    message: string,
    parts: Readonly<{ replay: string; invariant?: string }>,
  ) {
    super(message);
    this.name = 'ExploreError';
    this.code = code;
    this.replay = parts.replay;
    this.invariant = parts.invariant;
  }
}

export type FailedRun = Readonly<{
  faults: readonly PlannedFault[];
  violation: Violation;
  /** The result of running the case with tracing enabled. */
  played: RunResult;
  messages: readonly Message[];
  /** The run's position in the search, such as `run 7 of 41`. */
  place: string;
}>;

export function invariantBrokenError(failedRun: FailedRun): ExploreError {
  const { faults, violation, played, messages, place } = failedRun;
  const { invariant, text, message } = violation;
  const name = nameOfCase(faults);
  const faultDescription =
    faults.length === 0 ? 'even without a fault' : `with ${formatFaultCount(faults.length)}: ${name}`;
  const messageSuffix = message === undefined ? '' : ` (message ${message + 1})`;
  const advice = hintFor(invariant, played);
  const lines = [
    `Invariant "${invariant}" failed ${faultDescription}   (${place})`,
    ...formatTrace(played.lines, messages, message),
    `${text}${messageSuffix}`,
    `Replay: EXPLORE='${name}'`,
    ...(advice === undefined ? [] : [`Hint: ${advice}`]),
  ];
  return new ExploreError('INVARIANT_BROKEN', lines.join('\n'), { replay: name, invariant });
}

const formatFaultCount = (faultCount: number): string =>
  faultCount === 1 ? '1 fault' : `${faultCount} faults`;

/** A longer trace shows only the lines near its start, its faults, the first repeated effect and its end. */
const MAX_TRACE_LINES = 60;
const CONTEXT_LINES = 10;

/** `failedMessage` is the index of the message that failed. Lines about unrelated messages are omitted. */
export function formatTrace(
  lines: readonly TraceLine[],
  messages: readonly Message[],
  failedMessage?: number,
): readonly string[] {
  const relevantMessages = new Set(failedMessage === undefined ? messages.keys() : [failedMessage]);
  for (const { text, message } of lines)
    if (message !== undefined && text.includes('✗')) relevantMessages.add(message);
  const keyOf = (index: number): string => {
    const message = messages[index];
    const key = message?.attributes[ATTRIBUTE.sequenceKey] ?? message?.orderingKey;
    return key === undefined ? `message ${index}` : `stream ${key}`;
  };
  const relevantKeys = new Set([...relevantMessages].map(keyOf));
  const relevantLines = mergeRepeatedLines(
    lines.filter(({ message }) => message === undefined || relevantKeys.has(keyOf(message))),
  );
  const labelWidth = Math.max(0, ...relevantLines.map(({ label }) => label.length));
  const isLong = relevantLines.length > MAX_TRACE_LINES;
  const faultLineIndices = relevantLines.flatMap(({ text }, lineIndex) =>
    text.includes('✗') ? [lineIndex] : [],
  );
  const firstRepeatIndex = relevantLines.findIndex(({ text }) => text.includes('←'));
  const anchorLines = [0, ...faultLineIndices, firstRepeatIndex, relevantLines.length - 1];
  const isShown = (lineIndex: number): boolean =>
    !isLong || anchorLines.some((anchor) => Math.abs(anchor - lineIndex) <= CONTEXT_LINES);
  return relevantLines.flatMap(({ atMs, label, text }, lineIndex) => {
    if (isShown(lineIndex))
      return [`${(atMs / 1_000).toFixed(3).padStart(9)}  ${label.padEnd(labelWidth)}  ${text}`];
    return isShown(lineIndex - 1) ? ['        …'] : [];
  });
}

/** Merges identical consecutive lines, such as a sweep's shard reads. */
function mergeRepeatedLines(lines: readonly TraceLine[]): readonly TraceLine[] {
  const lineGroups: { line: TraceLine; times: number }[] = [];
  for (const line of lines) {
    const lastGroup = lineGroups.at(-1);
    if (lastGroup !== undefined && isDeepStrictEqual(lastGroup.line, line)) lastGroup.times += 1;
    else lineGroups.push({ line, times: 1 });
  }
  return lineGroups.map(({ line, times }) =>
    times === 1 ? line : { ...line, text: `${line.text}   (${times} times)` },
  );
}

function hintFor(invariant: string, runResult: RunResult): string | undefined {
  const repeatedMethod = runResult.repeated();
  switch (invariant) {
    case BUILT_IN_INVARIANTS.lost:
      return 'Mark, delete or acknowledge only after the work succeeds, and let errors propagate.';
    case BUILT_IN_INVARIANTS.ends:
      return 'Check whether the handler always fails or waits for a real timer, socket or file, and whether a sequence number is missing.';
    case BUILT_IN_INVARIANTS.names:
      return 'Return outgoing messages from the handler, or derive their dedupId from the incoming message.';
    default:
      if (repeatedMethod === undefined) return undefined;
      return `${repeatedMethod} took effect twice. A call outside a transaction must be safe to repeat.`;
  }
}

/**
 * Returns an error if two fault-free runs differ, which happens if the handler reads a real clock or uses a random
 * number.
 */
export function findNondeterminism(firstRun: RunResult, secondRun: RunResult): ExploreError | undefined {
  const textsOf = ({ lines, results }: RunResult): readonly string[] => [
    ...lines.map(({ label, text, atMs }) => `${label}  ${text}   (at ${atMs} ms)`),
    ...results(),
    'the end of the run',
  ];
  const [firstTexts, secondTexts] = [textsOf(firstRun), textsOf(secondRun)];
  const firstDifference = firstTexts.findIndex((text, index) => text !== secondTexts[index]);
  if (firstDifference < 0) return undefined;
  const lines = [
    'The handler is not deterministic. Two runs without a fault differ:',
    `  first:  ${firstTexts[firstDifference]}`,
    `  second: ${secondTexts[firstDifference]}`,
    DETERMINISM_HINT,
  ];
  return new ExploreError('NOT_DETERMINISTIC', lines.join('\n'), { replay: 'none' });
}

export function notRepeatableError(faults: readonly PlannedFault[]): ExploreError {
  const caseName = nameOfCase(faults);
  const text = `The handler is not deterministic. The case ${caseName} failed once and passed when it was repeated.`;
  return new ExploreError('NOT_DETERMINISTIC', `${text}\n${DETERMINISM_HINT}`, { replay: caseName });
}

const DETERMINISM_HINT =
  'Hint: Take IDs from the message and times from the message or context.now(). Keep all state inside `handler`.';
