/**
 * The filter language of subscriptions: which messages a subscription gets, by their attributes alone.
 * Grammar and limits: https://cloud.google.com/pubsub/docs/subscription-message-filter
 *
 *     expression = term { "AND" term } | term { "OR" term }       (both in one expression need parentheses)
 *     term       = [ "NOT" | "-" ] ( "(" expression ")" | condition )
 *     condition  = "attributes" ":" key | "attributes" "." key ( "=" | "!=" ) string
 *                | "hasPrefix" "(" "attributes" "." key "," string ")"
 *     key        = letters, digits, hyphens and underscores, or a string
 *
 * Everything is case-sensitive. `!=` holds for a message without the attribute too: it is `NOT … =`.
 */
import { invalidArgument } from '../edge/status.ts';
import { readString } from './filter-string.ts';

type Attributes = Readonly<Record<string, string>>;
export type Filter = (attributes: Attributes) => boolean;

const MAX_BYTES = 256;
const SPACE = /\s*/y;
const WORD = /[A-Za-z0-9_-]+/y;

/**
 * Compiles a filter. An empty filter matches every message. Throws INVALID_ARGUMENT if the filter is too long or has a
 * syntax error, whose position the error gives.
 */
export function parseFilter(source: string): Filter {
  if (source === '') return () => true;
  const size = Buffer.byteLength(source);
  if (size > MAX_BYTES) {
    throw invalidArgument(
      `Invalid filter given: it has ${size} bytes, and the maximum is ${MAX_BYTES} (filter=${source.slice(0, 64)}…).`,
    );
  }
  return parse(source);
}

function parse(source: string): Filter {
  let position = 0;

  const fail = (expected: string, errorPosition = position): never => {
    const found =
      errorPosition < source.length ? `'${source.slice(errorPosition, errorPosition + 12)}'` : 'the end';
    throw invalidArgument(
      `Invalid filter given (filter=${source}): ${expected} expected at character ${errorPosition + 1}, found ${found}.`,
    );
  };
  const match = (pattern: RegExp): string => {
    pattern.lastIndex = position;
    return pattern.exec(source)?.[0] ?? '';
  };
  const skipSpace = (): void => {
    position += match(SPACE).length;
  };
  const consume = (symbol: string): boolean => {
    skipSpace();
    if (!source.startsWith(symbol, position)) return false;
    position += symbol.length;
    return true;
  };
  const consumeWord = (word: string): boolean => {
    skipSpace();
    if (match(WORD) !== word) return false;
    position += word.length;
    return true;
  };
  const expectSymbol = (symbol: string): void => {
    if (!consume(symbol)) fail(`'${symbol}'`);
  };
  const parseString = (): string => {
    skipSpace();
    if (source[position] !== '"') fail('a string in double quotes');
    const { value, end } = readString(source, position, fail);
    position = end;
    return value;
  };
  const parseKey = (): string => {
    skipSpace();
    if (source[position] === '"') return parseString();
    const word = match(WORD);
    if (word === '') fail('an attribute key');
    position += word.length;
    return word;
  };
  const parseAttribute = (): string => {
    if (!consumeWord('attributes')) fail("'attributes'");
    expectSymbol('.');
    return parseKey();
  };
  const parseCondition = (): Filter => {
    if (consumeWord('hasPrefix')) {
      expectSymbol('(');
      const name = parseAttribute();
      expectSymbol(',');
      const prefix = parseString();
      expectSymbol(')');
      return (attributes) => valueOf(attributes, name)?.startsWith(prefix) ?? false;
    }
    if (!consumeWord('attributes')) fail("'attributes', 'hasPrefix', 'NOT' or '('");
    if (consume(':')) {
      const name = parseKey();
      return (attributes) => Object.hasOwn(attributes, name);
    }
    if (!consume('.')) fail("'.' or ':'");
    const name = parseKey();
    const equal = consume('=');
    if (!equal && !consume('!=')) fail("'=' or '!='");
    const value = parseString();
    return (attributes) => (valueOf(attributes, name) === value) === equal;
  };
  const parseTerm = (): Filter => {
    const negated = consumeWord('NOT') || consume('-');
    let inner: Filter;
    if (consume('(')) {
      inner = parseExpression();
      expectSymbol(')');
    } else {
      inner = parseCondition();
    }
    return negated ? (attributes) => !inner(attributes) : inner;
  };
  const parseExpression = (): Filter => {
    const terms = [parseTerm()];
    const operator = consumeWord('AND') ? 'AND' : consumeWord('OR') ? 'OR' : undefined;
    if (operator === undefined) return terms[0] ?? fail('an expression');
    do terms.push(parseTerm());
    while (consumeWord(operator));
    const start = position;
    if (consumeWord('AND') || consumeWord('OR')) fail('parentheses around what AND and OR combine', start);
    return operator === 'AND'
      ? (attributes) => terms.every((matches) => matches(attributes))
      : (attributes) => terms.some((matches) => matches(attributes));
  };

  const filter = parseExpression();
  skipSpace();
  if (position < source.length) fail("'AND', 'OR' or the end");
  return filter;
}

const valueOf = (attributes: Attributes, key: string): string | undefined =>
  Object.hasOwn(attributes, key) ? attributes[key] : undefined;
