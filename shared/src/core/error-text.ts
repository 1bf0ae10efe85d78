/** Turns a thrown value into one line that names its cause, for stored reasons and logs. */
import { propertyOf, formatValue } from './format-value.ts';
import { maskSecrets } from './mask-secrets.ts';

/** Limits the work for a long or circular chain, and for an AggregateError with many members. */
export const MAX_ERRORS = 10;

/** The only properties that are read from a thrown object. Others, such as request headers, may hold credentials. */
const MESSAGE_PROPERTIES = [
  'message',
  'error_description',
  'detail',
  'title',
  'reason',
  'statusText',
  'body',
];
const CODE_PROPERTIES = ['code', 'status', 'statusCode'];

/**
 * The message of `error`, then the members of an AggregateError, then the chain of causes. A cause that the message already
 * quotes is not repeated, and secrets are masked. Throws only if a getter of `error` itself throws.
 */
export const describeError = (error: unknown): string => describeWithCauses(error, new Set());

function describeWithCauses(error: unknown, seenErrors: Set<unknown>): string {
  if (typeof error !== 'object' || error === null) return maskSecrets(String(error));
  seenErrors.add(error);
  const errorText = maskSecrets(textWithoutCauses(error));
  const causeTexts = innerErrors(error)
    .map((cause) => describeCause(cause, seenErrors, errorText))
    .filter((text) => text !== '');
  const causes = [...new Set(causeTexts)].join('; ');
  if (errorText !== '' && causes !== '') return `${withCauseSeparator(errorText)}${causes}`;
  return errorText || causes || maskSecrets(fallbackText(error));
}

const withCauseSeparator = (text: string): string => (text.endsWith('.') ? `${text} Cause: ` : `${text}: `);

function describeCause(cause: unknown, seenErrors: Set<unknown>, outerText: string): string {
  if (seenErrors.has(cause) || seenErrors.size >= MAX_ERRORS) return '';
  try {
    // A parser's message quotes the data, which must stay out of logs.
    if (cause instanceof SyntaxError && outerText !== '') return '';
    const text = describeWithCauses(cause, seenErrors);
    if (outerText.includes(text)) return '';
    // A wrapper often quotes the message of its cause, but not the rest of the chain.
    const message = cause instanceof Error ? maskSecrets(textWithoutCauses(cause)) : '';
    const repeatedPrefix = outerText.endsWith(message) ? withCauseSeparator(message) : '';
    return text.startsWith(repeatedPrefix) ? text.slice(repeatedPrefix.length) : text;
  } catch {
    return '';
  }
}

export function innerErrors(error: object): readonly unknown[] {
  const isPlainObject = !(error instanceof Error);
  const members = isPlainObject || error instanceof AggregateError ? propertyOf(error, 'errors') : undefined;
  return [
    ...(Array.isArray(error) ? error.slice(0, MAX_ERRORS) : []),
    ...(Array.isArray(members) ? members.slice(0, MAX_ERRORS) : []),
    // API clients often throw the response body, as in { error: { message } }.
    isPlainObject ? propertyOf(error, 'error') : undefined,
    propertyOf(error, 'cause'),
  ].filter((inner) => inner !== undefined && inner !== null);
}

function textWithoutCauses(error: object): string {
  if (error instanceof Error && typeof error.message === 'string' && error.message !== '')
    return error.message;
  const readProperties = (names: readonly string[]): string[] =>
    names
      .map((name) => propertyOf(error, name))
      .filter((value) => (typeof value === 'string' && value !== '') || typeof value === 'number')
      .map(String);
  return [...readProperties(CODE_PROPERTIES), ...readProperties(MESSAGE_PROPERTIES)].join(' ');
}

function fallbackText(error: object): string {
  if (error instanceof Error) return error.name;
  const toStringMethod: unknown = propertyOf(error, 'toString');
  if (
    typeof toStringMethod === 'function' &&
    toStringMethod !== Object.prototype.toString &&
    !Array.isArray(error)
  )
    return String(toStringMethod.call(error));
  const names = Object.keys(error).slice(0, MAX_ERRORS);
  return names.length === 0
    ? formatValue(error)
    : `${formatValue(error)} with the properties ${names.join(', ')}`;
}
