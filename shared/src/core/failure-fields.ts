/** The one way to describe a failure of user code in a log line or a span. */
import { CONFIG_CODES, MESSAGE_CODES, TRANSIENT_CODES } from './codes.ts';
import { innerErrors, MAX_ERRORS } from './error-text.ts';
import {
  codeOf,
  ConfigError,
  countsAsAttempt,
  EndpointError,
  faultOf,
  libraryCodeOf,
  PermanentError,
  textOf,
  TransientError,
} from './errors.ts';
import { maskSecrets } from './mask-secrets.ts';
import { joinWithin, shortenText } from './shorten-text.ts';

type FailureFields = Readonly<{ code: string; error: string; stack_trace?: string }>;

/** Keeps a log entry well below its limit of 256 KB: https://cloud.google.com/logging/quotas */
const MAX_STACK_BYTES = 8_000;
/** A long query must leave room for the frames. The field `error` has more of the message. */
const MAX_HEADER_BYTES = 400;

/** Returns the code, the text and the stacks of an error and its causes, with secrets masked. Never throws. */
export function failureFields(error: unknown): FailureFields {
  const fields = { code: codeOf(error), error: textOf(error) };
  try {
    const stack = joinWithin(stacksOf(error), '\nCaused by: ', MAX_STACK_BYTES);
    return stack === '' ? fields : { ...fields, stack_trace: stack };
  } catch {
    // A getter of the error threw.
    return fields;
  }
}

const isCoded = (error: unknown): boolean =>
  error instanceof PermanentError || error instanceof TransientError || error instanceof ConfigError;

/** Whether nobody has classified the error, which suggests a bug. */
export const isUnexpected = (error: unknown): boolean => error instanceof Error && !isCoded(error);

const isFromLibrary = (error: unknown): boolean =>
  error instanceof EndpointError ||
  [MESSAGE_CODES, TRANSIENT_CODES, CONFIG_CODES].some((codes) => (libraryCodeOf(error) ?? '') in codes);

/** Skips the library's own errors, so that a final failure has the same stack as the attempts before it. */
function stacksOf(error: unknown): readonly string[] {
  const stacks: string[] = [];
  const chain = new Set([error]);
  for (const member of chain) {
    if (typeof member !== 'object' || member === null) continue;
    if (isFromLibrary(member)) {
      if (!canWrapUserError(member)) continue;
    } else if (member instanceof Error) stacks.push(maskedStack(member, member !== error));
    for (const inner of innerErrors(member)) if (chain.size < MAX_ERRORS) chain.add(inner);
  }
  return stacks;
}

/** The cause of an outage or of invalid data comes from one of the library's clients or parsers. */
const canWrapUserError = (error: unknown): boolean =>
  (countsAsAttempt(error) || faultOf(error) === 'process') && codeOf(error) !== 'INVALID_DATA';

function maskedStack(error: Error, isCause: boolean): string {
  // A quoted value can have lines that look like frames, so the message is removed first.
  const frames = stackWithoutMessage(error).match(/^ +at \P{Cc}{0,1000}/gmu) ?? [];
  // A parser's message quotes the data.
  const message = isCause && error instanceof SyntaxError ? '' : maskSecrets(error.message);
  return [shortenText(`${error.name}: ${message}`, MAX_HEADER_BYTES), ...frames].join('\n');
}

/** Searches only for the start of the message, because a search for a long text can take quadratic time. */
function stackWithoutMessage({ stack = '', message }: Error): string {
  const header = `: ${message}`;
  const index = stack.indexOf(header.slice(0, 100));
  return stack.startsWith(header, index) ? stack.slice(index + header.length) : stack;
}
