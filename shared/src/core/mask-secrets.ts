/**
 * Removes the values that drivers and ORMs quote in their errors. The rules match text and not error classes, because
 * a handler's own error often quotes the original message. Masking a masked text changes nothing.
 */
const MASK = '[masked]';

/** The first group of each pattern is kept, and the rest of the match is masked. */
const SECRET_PATTERNS: readonly RegExp[] = [
  // A URL's password, which may contain an unescaped @ or /. Digits before a delimiter are a port.
  /(:\/\/[^\s/:?"'[]{0,256}:)(?!\d+[/?"',])(?:[^\s/]{1,2048}|\S{1,2048}?)(?=@)/g,
  /([?&;](?:ssl)?password=)[^\s&"']+/gi,
  // Drizzle appends the parameters without quotes, so only the end of the message ends them.
  /^((?=(.*?Failed query: ))\2.*?\nparams: )(?!\[masked\]).+/s,
  // Prisma prints the arguments of an invalid call. Its last paragraph is the reason.
  /^((?=(.*?\(\)`\S* invocation))\2[^{]*\{)(?!\[masked\]).*(?=\}\S*\n\n)/s,
  // Postgres quotes a parameter that it cannot convert, and the row that violates a constraint.
  /((?:invalid input (?:syntax|value) for [^:\n]{1,200}|value out of range|malformed \w+ literal): )".*"/s,
  /(value )"[^"]*"(?= is out of range)/g,
  /(Key \([^\n=]{1,500}\)=|Failing row contains )\(.*/s,
  // MongoDB.
  /(dup key: )\{.*/,
];

export const maskSecrets = (text: string): string =>
  SECRET_PATTERNS.reduce((maskedText, pattern) => maskedText.replace(pattern, `$1${MASK}`), text);
