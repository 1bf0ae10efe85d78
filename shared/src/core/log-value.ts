/** Converts whatever a handler logs into a value that `JSON.stringify` accepts, so that no field costs the whole line. */
import { textOf } from './errors.ts';
import { formatValue } from './format-value.ts';
import { maskSecrets } from './mask-secrets.ts';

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
  if (value instanceof Error) return textOf(value);
  return typeof value === 'string' || typeof value === 'bigint' ? maskSecrets(String(value)) : value;
}
