/**
 * Strings that can arrive in a message attribute and have a special meaning in a database or a document path. The first
 * five differ only in U+0000 and its escape sequences. They collide in a store that looks up records by escaped text.
 */
export const UNUSUAL_TEXTS: readonly string[] = [
  'a\0',
  'a',
  'a?',
  String.raw`a\u{0}`,
  String.raw`a\u0000`,
  `'); -- $1 %_ "{,}\\`,
  '../__name__/.',
  '\r\n\u2028\uFFFF Łódź 🚀',
];
