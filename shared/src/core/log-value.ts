/** Converts whatever a handler logs into a value that `JSON.stringify` accepts, so that no field costs the whole line. */
import { textOf } from './errors.ts';
import { formatValue, propertyOf } from './format-value.ts';
import { maskLoggedText, maskSecrets } from './mask-secrets.ts';
import { shortenText } from './shorten-text.ts';

/** An error's other properties may hold credentials or data. */
const ERROR_IDENTIFIERS = ['code', 'statusCode', 'requestId'];
const MAX_IDENTIFIER_BYTES = 256;

/** Returns the masked properties that identify a failure to its service. Never throws. */
export function identifiersOf(error: Error): Readonly<Record<string, string | number>> {
  const identifiers: Record<string, string | number> = {};
  try {
    for (const name of ERROR_IDENTIFIERS) {
      const value = propertyOf(error, name);
      if (typeof value === 'number') identifiers[name] = value;
      if (typeof value === 'string')
        identifiers[name] = shortenText(maskSecrets(value), MAX_IDENTIFIER_BYTES);
    }
  } catch {
    // A getter of the error threw.
  }
  return identifiers;
}

/** Never throws. A circular object is only named. */
export function toLogValue(value: unknown): unknown {
  if (typeof value !== 'object' || value instanceof Error) return toPrintable(value);
  try {
    return JSON.parse(JSON.stringify(value, replaceMember));
  } catch {
    return formatValue(value);
  }
}

/** Reads an error from its holder, because the result of its `toJSON` can include request headers. */
function replaceMember(this: Readonly<Record<string, unknown>>, key: string, member: unknown): unknown {
  return toPrintable(this[key] instanceof Error ? this[key] : member);
}

function toPrintable(value: unknown): unknown {
  if (value instanceof Error) {
    const identifiers = identifiersOf(value);
    return Object.keys(identifiers).length === 0 ? textOf(value) : { message: textOf(value), ...identifiers };
  }
  return typeof value === 'string' || typeof value === 'bigint' ? maskLoggedText(String(value)) : value;
}
