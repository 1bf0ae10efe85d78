/**
 * Formats values for a trace. The output is short and deterministic. It includes the content, because this is test
 * data.
 */
const CHARACTERS = 60;

const shortened = (text: string): string =>
  text.length > CHARACTERS ? `${text.slice(0, CHARACTERS - 1)}…` : text;

/** Shows strings unchanged, bytes as text and other values as JSON. */
export function shown(value: unknown): string {
  if (typeof value === 'string') return shortened(value);
  if (value instanceof Uint8Array) return shortened(Buffer.from(value).toString());
  if (value instanceof Error) return shortened(`${value.name}: ${value.message}`);
  return shortened(jsonOf(value));
}

/** Serializes a value for comparison. */
export function jsonOf(value: unknown): string {
  try {
    return JSON.stringify(value, replaced) ?? String(value);
  } catch {
    return typeof value;
  }
}

const replaced = (_name: string, value: unknown): unknown =>
  typeof value === 'bigint' ? `${value}n` : value;
