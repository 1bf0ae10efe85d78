/** Quotes values in the commands that are printed for people to paste into a shell. */

/** Terminal output escapes these characters, so inside plain quotes they would become a different value. */
const UNPRINTABLE_PATTERN = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/u;

/** False if no command line can carry the value: an argument ends at NUL, and its text must be valid UTF-8. */
export const fitsShellWord = (value: string): boolean => !value.includes('\0') && value.isWellFormed();

/** Returns one word on one line. A value with unprintable characters uses `$'…'`, which bash, zsh and ksh read. */
export function shellWord(value: string): string {
  if (/^[\w./:@%+,-][\w./:@%+,=-]*$/.test(value)) return value;
  if (!UNPRINTABLE_PATTERN.test(value)) return `'${value.replaceAll("'", `'\\''`)}'`;
  // Octal bytes do not depend on the locale, and three digits cannot run into the next character.
  const toOctalEscapes = (character: string): string =>
    [...Buffer.from(character)].map((byte) => `\\${byte.toString(8).padStart(3, '0')}`).join('');
  return `$'${value.replaceAll(new RegExp(`${UNPRINTABLE_PATTERN.source}|['\\\\!]`, 'gu'), toOctalEscapes)}'`;
}
