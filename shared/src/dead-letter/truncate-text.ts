/** Truncates a string to a byte limit. */

/** Returns the longest prefix of `text` that fits in `maxBytes` bytes of UTF-8, without splitting a character. */
export function truncateText(text: string, maxBytes: number): string {
  const bytes = Buffer.from(text.toWellFormed(), 'utf8');
  if (bytes.length <= maxBytes) return text.toWellFormed();
  let end = maxBytes;
  // 10xxxxxx continues a character: the cut goes before the byte that begins it.
  while (end > 0 && ((bytes[end] ?? 0) & 0b1100_0000) === 0b1000_0000) end -= 1;
  return bytes.toString('utf8', 0, end);
}
