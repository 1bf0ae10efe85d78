/**
 * Text that can arrive in a message attribute, and that a database or a document path treats specially. The first five
 * differ only in U+0000 and its escapes, so a store that finds records by escaped text confuses them.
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
