/**
 * Reads JSON that contains job payloads without rounding their numbers. `jsonb` stores any decimal exactly, so a
 * program in another language can enqueue a number that a JavaScript number cannot hold, such as a 64-bit ID.
 */
import { rawJson } from '../../input/json.ts';
import { jsonOf, type PostgresRow } from '../../postgres/connection.ts';

/**
 * A double holds any 15 digits. `json_build_object` writes `"name" : value` and `jsonb` writes `"name": value`, so the
 * lookbehind excludes the job's own times and token but nothing inside a payload.
 */
const LONG_NUMBER_PATTERN = /(?<!Ms" : |"token" : "|[\d.])[\d.]{16}/;
const STRING_OR_NUMBER = /"(?:[^"\\]|\\.)*"|(?<!Ms" : |[\d.-])-?\d[\d.]*/g;
/** No string in Postgres contains NUL, so this prefix is unambiguous. */
const RAW_NUMBER_PREFIX = '\0';

/**
 * Like `jsonOf`, but a payload number that would be rounded becomes a `JSON.rawJSON` object: `JSON.stringify` writes
 * its exact digits, and arithmetic on it throws.
 */
export function jobJsonOf<Value>(row: PostgresRow | undefined, column: string): Value {
  const text = row?.[column];
  if (typeof text !== 'string' || !LONG_NUMBER_PATTERN.test(text)) return jsonOf<Value>(row, column);
  const jsonWithMarkedNumbers = text.replaceAll(STRING_OR_NUMBER, (token) =>
    token.startsWith('"') || isExact(token) ? token : JSON.stringify(RAW_NUMBER_PREFIX + token),
  );
  const parsedJson: unknown = JSON.parse(jsonWithMarkedNumbers);
  // A reviver recurses, so one deeply nested payload would fail the whole claim or list.
  const valuesToVisit = [parsedJson];
  for (const container of valuesToVisit) {
    if (typeof container !== 'object' || container === null) continue;
    for (const [name, value] of Object.entries(container)) {
      if (typeof value === 'string' && value.startsWith(RAW_NUMBER_PREFIX))
        Reflect.set(container, name, rawJson(value.slice(1)));
      else valuesToVisit.push(value);
    }
  }
  return parsedJson as Value;
}

/** Compares significant digits, because `jsonb` writes 1e21 without an exponent and keeps the zero of 1.50. */
const isExact = (literal: string): boolean =>
  significantDigits(literal) === significantDigits(String(Number(literal)));

const significantDigits = (literal: string): string =>
  /[1-9](?:\d*[1-9])?/.exec(literal.replace(/e.*/, '').replace('.', ''))?.[0] ?? '';
