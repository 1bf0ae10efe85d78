/** The one rule for database identifiers (schemas and roles), which SQL does not accept as parameters. */
import { optionError } from '../core/errors.ts';

/**
 * Covers Cloud SQL's IAM users, such as `123-compute@developer` and `worker@shop.iam`. Quotes, backslashes and `$` are
 * excluded, so a name is also safe inside a string literal or a function body.
 */
const IDENTIFIER_PATTERN = /^[\p{L}\p{N}_][\p{L}\p{M}\p{N}_.@+-]*$/u;
/** Postgres silently truncates longer names. */
const MAX_IDENTIFIER_BYTES = 63;

export const IDENTIFIER_RULE = `a name of letters, digits, "_" and (after the first character) "-.@+", at most ${MAX_IDENTIFIER_BYTES} bytes`;

export const isIdentifier = (name: unknown): boolean =>
  typeof name === 'string' &&
  Buffer.byteLength(name) <= MAX_IDENTIFIER_BYTES &&
  IDENTIFIER_PATTERN.test(name);

/** Throws ConfigError if `name` is not a valid schema or role name. */
export function checkIdentifier(path: string, name: unknown): void {
  if (!isIdentifier(name)) throw optionError(path, name, IDENTIFIER_RULE);
}

/** Throws ConfigError unless `names` is an array of valid role names. */
export function checkAccounts(path: string, names: unknown): void {
  if (!Array.isArray(names)) throw optionError(path, names, 'an array of account names');
  for (const name of names) checkIdentifier(path, name);
}

export const quote = (name: string): string => `"${name.replaceAll('"', '""')}"`;
