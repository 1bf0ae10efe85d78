/**
 * Removes the values that clients, drivers and ORMs quote in their errors. The rules match text and not error classes, because
 * a handler's own error often quotes the original message. Masking a masked text changes nothing.
 */
const MASK = '[masked]';

/** Google's errors link to the console page or the manual that solves them, for example to create an index. */
const HELP_HOSTS = String.raw`(?:[\w-]+\.)?(?:cloud|firebase|developers)\.google\.com/`;

/** A service can take its credential in any part of a web URL, so only the origin is kept. */
const WEB_URL_PATTERNS: readonly RegExp[] = [
  /((?:http|ws)s?:\/\/)[^\s/?#"']{1,2048}(?=@)/gi,
  // Final punctuation belongs to the sentence. Shortening may have cut an earlier mask.
  new RegExp(
    String.raw`((?:http|ws)s?://(?!${HELP_HOSTS})[^\s/?#"']{1,512}[/?#])(?!\[[a-z]{0,6} … )[^\s"<>]*[^\s"<>'.,:;)\\]`,
    'gi',
  ),
  // `fetch` quotes a URL that has no origin.
  /(Failed to parse URL from |Invalid URL: )(?!(?:http|ws)s?:\/\/[^/])\S*[^\s.,:;]/g,
];

const CREDENTIAL_HEADER = String.raw`(?:authorization|cookie|apikey|-(?:key|token|secret|signature|auth))`;

/** The first group of each pattern is kept, and the rest of the match is masked. */
const SECRET_PATTERNS: readonly RegExp[] = [
  // A URL's password, which may contain an unescaped @ or /. Digits before a delimiter are a port.
  // The search ends at the next such URL, so that a list of URLs is read only once.
  /(:\/\/[^\s/:?"'[]{0,256}:)(?!\d+[/?"',])(?:[^\s/]{1,2048}|(?:(?!:\/\/[^\s/:@]{0,256}:)\S){1,2048}?)(?=@)/g,
  // A credential in a query or a connection string, including the signature of a signed URL.
  /([?&;](?:key|sig|auth|pwd|[\w-]{0,30}(?:password|secret|token|signature|credential|(?:api|app|access|account|auth|private|secret|subscription)[_-]?key))=)(?!\[masked\])[^\s&"']+/gi,
  // A request header. Without quotes, its value must not look like the rest of a sentence.
  new RegExp(String.raw`(${CREDENTIAL_HEADER}["']?(?:[:=]| =>) ?["'])[^"'\n]+`, 'gi'),
  new RegExp(
    String.raw`(${CREDENTIAL_HEADER}[:=] ?(?:[a-z]{3,10} )?)(?=[\w.~+/=:-]{16})[^\s"',]*[^\s"',:]`,
    'gi',
  ),
  /(authorization[:=] ?(?:Bearer|Basic|Token) |api-key: ?)[\w.~+/=-]+/gi,
  // HTTP and gRPC clients quote a header value that they reject, such as a token with a line break.
  /^((?=(.*?(?:Headers\.\w{1,10}: |Metadata string value )))\2)".*"(?= is an invalid header value| contains illegal)/s,
  /^().+(?= is not a legal HTTP header value)(?<!\[masked\])/s,
  // Drizzle appends the parameters without quotes, so only the end of the message ends them.
  // Shortening may have cut an earlier mask.
  /^((?=(.*?Failed query: ))\2.*?\nparams: )(?!\[masked\]|(?:\[[a-z]{0,6})? … ).+/s,
  // Prisma prints the arguments of an invalid call. Its last paragraph is the reason.
  /^((?=(.*?\(\)`\S{0,64} invocation))\2[^{]*\{)(?!\[masked\]).*(?=\}\S{0,64}\n\n)/s,
  // Postgres quotes a parameter that it cannot convert, and the row that violates a constraint.
  /((?:invalid input (?:syntax|value) for [^:\n]{1,200}|value out of range|malformed \w+ literal): )".*"/s,
  /(value )"[^"]*"(?= is out of range)/g,
  /(Key \((?:(?!Key \()[^\n=]){1,500}\)=|Failing row contains )\(.*/s,
  // MongoDB.
  /(dup key: )\{.*/,
];

const maskAll = (text: string, patterns: readonly RegExp[]): string =>
  patterns.reduce((maskedText, pattern) => maskedText.replace(pattern, `$1${MASK}`), text);

export const maskSecrets = (text: string): string =>
  maskAll(maskAll(text, SECRET_PATTERNS), WEB_URL_PATTERNS);

/** A logged value that is only a URL is no quotation in an error. The program means to log it, so it keeps its path. */
export const maskLoggedText = (text: string): string =>
  /^https?:\/\/\S+$/.test(text) ? maskAll(text, SECRET_PATTERNS) : maskSecrets(text);
