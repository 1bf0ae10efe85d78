/** Text that Postgres cannot store. Diagnostic text is escaped; keys and payloads are stored exactly or rejected. */
import { PermanentError } from '../core/errors.ts';

// With the `u` flag, \p{Cs} matches only surrogates that are not part of a pair.
const NON_UTF8_PATTERN = /[\0\p{Cs}]/gu;
const NON_ASCII_PATTERN = /[\0\P{ASCII}]/gu;

/**
 * Escapes what a database with this `server_encoding` may be unable to store, as in `\u{0}`. The result has at most
 * `maxLength` UTF-16 code units. Use it for error reasons and the like, never for keys or payloads.
 */
export function storableText(text: string, encoding: string, maxLength = Infinity): string {
  const escapedText = text.replace(
    encoding === 'UTF8' ? NON_UTF8_PATTERN : NON_ASCII_PATTERN,
    (character) => `\\u{${character.codePointAt(0)?.toString(16)}}`,
  );
  // The cut may split a surrogate pair.
  return escapedText.slice(0, maxLength).replace(/\p{Cs}$/u, '');
}

/** Rejects lone surrogates, which the client would silently send as U+FFFD. The server itself rejects other bad text. */
export function checkParameters(operation: string, values: readonly unknown[]): void {
  for (const value of values) {
    if (Array.isArray(value)) checkParameters(operation, value);
    else if (typeof value === 'string' && !value.isWellFormed()) {
      const problem = 'a string contains a lone surrogate (half of a character), which cannot be stored';
      throw new PermanentError('STORE_REFUSED', `Postgres: ${operation}: ${problem}`);
    }
  }
}

/** JSON with only ASCII characters, which a `json` column stores exactly in every database encoding. */
export const asciiJson = (value: object): string =>
  JSON.stringify(value).replace(
    /[\u0080-\uffff]/g,
    (codeUnit) => `\\u${codeUnit.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
