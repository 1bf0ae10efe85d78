/** The start of a stored JSON value, for a page or a terminal. */
export function jsonPreview(value: unknown, maxLength = 4_096): string {
  const text = JSON.stringify(value) ?? '';
  return text.length > maxLength ? `${text.slice(0, maxLength).toWellFormed()} …` : text;
}
