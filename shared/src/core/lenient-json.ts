/**
 * JSON conversion for jobs, sagas and `withBody`, whose callers may rely on what `JSON.stringify` and `JSON.parse`
 * accept. A value that changes is reported instead of rejected.
 */
import { type BigintRule, checkJsonDepth, encodeJson, JsonError, stringify } from '../input/json.ts';
import { consoleLog, type Log } from './log.ts';

let hasWarned = false;

/** Warns once in a process, because the same line of a program usually changes a value in every message. */
export function warnOfLossyConversion(problem: string, log: Log = consoleLog()): void {
  if (hasWarned) return;
  hasWarned = true;
  log.warn(`A value was changed: ${problem}. Further changes are not logged.`, {
    event: 'json_value_changed',
  });
}

/**
 * Like `encodeJson`, but writes a value such as NaN or a Map as `JSON.stringify` does, with a warning. Throws a
 * JsonError if `JSON.stringify` has no text for the value either, or if the value nests too deeply.
 */
export function encodeLeniently(value: unknown, name: string, bigintRule?: BigintRule): string {
  try {
    return encodeJson(value, name, bigintRule);
  } catch (error) {
    const text = error instanceof JsonError ? stringify(value, bigintRule) : undefined;
    if (text === undefined) throw error;
    checkJsonDepth(text, name);
    warnOfLossyConversion(`${(error as JsonError).message}. It was converted as by JSON.stringify`);
    return text;
  }
}
