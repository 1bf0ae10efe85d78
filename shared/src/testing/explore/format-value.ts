/**
 * Formats values for a trace. The output is short and deterministic. It includes the content, because this is test
 * data.
 */
const MAX_VALUE_LENGTH = 60;

const truncate = (text: string): string =>
  text.length > MAX_VALUE_LENGTH ? `${text.slice(0, MAX_VALUE_LENGTH - 1)}…` : text;

/** Shows strings unchanged, bytes as text and other values as JSON. */
export function formatForTrace(value: unknown): string {
  if (typeof value === 'string') return truncate(value);
  if (value instanceof Uint8Array) return truncate(Buffer.from(value).toString());
  if (value instanceof Error) return truncate(`${value.name}: ${value.message}`);
  return truncate(jsonOf(value));
}

/** Serializes a value for comparison. */
export function jsonOf(value: unknown): string {
  try {
    return JSON.stringify(value, bigintReplacer) ?? String(value);
  } catch {
    return typeof value;
  }
}

const bigintReplacer = (_name: string, value: unknown): unknown =>
  typeof value === 'bigint' ? `${value}n` : value;
