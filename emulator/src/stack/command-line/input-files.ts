/**
 * Reads the files named on the command line. Each function throws an OptionError that gives the file and the location
 * of the mistake.
 */
import { resolve } from 'node:path';
import { getHeapStatistics } from 'node:v8';
import { createFaults } from '../../faults/index.ts';
import { parseDefinitions } from '../../firestore/indexing/index-definitions.ts';
import {
  type Document,
  InputError,
  lineOfError,
  parseJsonDocument,
  parseYamlOrJson,
  readBytes,
  readText,
  toUtf8,
} from '../../../../shared/src/input/index.ts';
import { parseLargeJson } from '../../json/large-json.ts';
import type { Seed } from '../../seed/seed.ts';
import { parseSeed } from '../../seed/seed-file.ts';
import { runAtOnce } from '../../collections/steps.ts';
import { OptionError } from './option.ts';

export const readSeed = (file: string): Seed => withOptionError(() => parseSeed(readFileText(file), file));

/**
 * A state file above this size is parsed as plain JSON, which needs far less memory. Files this large are not edited by
 * hand.
 */
const MAX_EDITED_STATE_BYTES = 1_048_576;

/** Reads a saved state. */
export const readState = (file: string): unknown =>
  withOptionError(() => {
    // Limit the file size to the heap size, because the parsed state needs at least as much memory as the file. A
    // single read is also limited to less than 2 GiB.
    const maxBytes = Math.min(getHeapStatistics().heap_size_limit, 2 ** 31 - 2);
    const bytes = toUtf8(readBytes(resolveUserPath(file), { name: file, maxBytes }), file);
    if (bytes.length <= MAX_EDITED_STATE_BYTES)
      return requireValue(parseJsonDocument(bytes.toString(), file), file);
    if (!/^\s*\{/.test(bytes.toString('utf8', 0, 1_024)))
      throw new InputError(file, 1, 'expected a JSON object');
    try {
      return runAtOnce(parseLargeJson(bytes));
    } catch (error) {
      throw new InputError(file, undefined, `not JSON (${messageOf(error)})`);
    }
  });

/** Reads a firestore.indexes.json. */
export const readIndexes = (file: string): object =>
  withOptionError(() =>
    validateDocument(parseJsonDocument(readFileText(file), file), file, (value) =>
      parseDefinitions(value, 'firestore'),
    ),
  ) as object;

/** Reads a fault plan in YAML or JSON. */
export const readFaults = (file: string): unknown =>
  withOptionError(() =>
    validateDocument(parseYamlOrJson(readFileText(file), file), file, (plan) => createFaults().set(plan)),
  );

/** Resolves a path against the user's original directory, because npm runs a script in its package's folder. */
export const resolveUserPath = (file: string): string => resolve(process.env['INIT_CWD'] ?? '.', file);

const readFileText = (file: string): string => readText(resolveUserPath(file), { name: file });

function requireValue({ value }: Document, file: string): unknown {
  if (value === undefined) throw new InputError(file, undefined, 'the file is empty');
  return value;
}

/**
 * Validates the document's value. Errors from `validate` start with a path such as `rules[0].service`, and this function
 * adds the line number.
 */
function validateDocument(document: Document, file: string, validate: (value: unknown) => unknown): unknown {
  const value = requireValue(document, file);
  try {
    validate(value);
    return value;
  } catch (error) {
    const problem = messageOf(error).replace(/^firestore\./, '');
    throw new InputError(file, lineOfError(document, problem), problem);
  }
}

function withOptionError<T>(readInput: () => T): T {
  try {
    return readInput();
  } catch (error) {
    throw new OptionError(messageOf(error));
  }
}

const messageOf = (error: unknown): string =>
  (error instanceof Error ? error.message : String(error)).replaceAll(/\s*\n\s*/g, ' ');
