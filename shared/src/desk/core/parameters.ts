/**
 * Declares and parses action parameters. Forms, queries and command lines supply strings, and JSON supplies any type.
 * The same parser reads strings and JSON values, so pages, the API and commands accept the same input.
 */
import { parseDuration } from '../../core/duration.ts';
import { ConfigError } from '../../core/errors.ts';
import { byteLength } from '../../core/message.ts';
import * as is from '../../core/options.ts';
import { shownValue } from '../../core/shown-value.ts';
import { parseTimestamp } from '../../core/timestamp.ts';

/** One input of an action. */
export type Parameter<Value = unknown> = Readonly<{
  /** `bytes` are base64 in JSON, a file on the command line and typed text in a form. */
  kind: 'text' | 'flag' | 'list' | 'bytes';
  help: string;
  choices?: readonly string[];
  isRequired?: true;
  /** A form hides the field under "Advanced options" while it has its default value. */
  isAdvanced?: true;
  /** Shown in printed commands for an optional parameter that is usually needed. */
  placeholder?: string;
  /** `given` is undefined if the caller omitted the parameter. Throws ConfigError `INVALID_OPTION`. */
  parse(name: string, given: unknown): Value;
}>;

export type Parameters = Readonly<Record<string, Parameter>>;
export type InputOf<Declared extends Parameters> = {
  readonly [Name in keyof Declared]: ReturnType<Declared[Name]['parse']>;
};

/** An empty string counts as omitted, because a form sends one for each blank field. */
export function parseInput(parameters: Parameters, given: unknown): InputOf<Parameters> {
  const declared = Object.entries(parameters);
  is.checkOptions(given, Object.fromEntries(declared.map(([name]) => [name, is.anything])));
  return Object.fromEntries(
    declared.map(([name, { parse }]) => {
      const value: unknown = Reflect.get(given as object, name);
      return [name, parse(name, value === '' || value === null ? undefined : value)];
    }),
  );
}

function invalid(path: string, given: unknown, accepted: string, text?: string): ConfigError {
  const value = shownValue(given);
  const option = { path, value, accepted };
  return new ConfigError('INVALID_OPTION', text ?? `${path} must be ${accepted}, but is ${value}.`, {
    option,
  });
}

/** Room for the longest attribute with its name, and for a page token that holds the longest key. */
const TEXT_BYTES = 1_400;

function parseText(name: string, given: unknown): string {
  if (typeof given === 'string' && given !== '' && given.isWellFormed() && byteLength(given) <= TEXT_BYTES)
    return given;
  throw invalid(name, given, `text of 1 to ${TEXT_BYTES} bytes`);
}

const optional = <Value>(help: string, parse: Parameter<Value>['parse']): Parameter<Value | undefined> => ({
  kind: 'text',
  help,
  parse: (name, given) => (given === undefined ? undefined : parse(name, given)),
});

export const required = <Value>(parameter: Parameter<Value | undefined>): Parameter<Value> => ({
  ...parameter,
  isRequired: true,
  parse(name, given) {
    const value = parameter.parse(name, given);
    if (value === undefined)
      throw invalid(name, given, parameter.help, `${name} is required: ${parameter.help}.`);
    return value;
  },
});

export const advanced = <Value>(parameter: Parameter<Value>): Parameter<Value> => ({
  ...parameter,
  isAdvanced: true,
});

export const withDefault = <Value extends string | number>(
  parameter: Parameter<Value | undefined>,
  standard: NoInfer<Value>,
): Parameter<Value> => ({
  ...parameter,
  help: `${parameter.help} (default: ${standard})`,
  parse: (name, given) => parameter.parse(name, given) ?? standard,
});

export const text = (help: string): Parameter<string | undefined> => optional(help, parseText);

export const choice = <const Word extends string>(
  help: string,
  choices: readonly Word[],
): Parameter<Word | undefined> => ({
  ...optional(help, (name, given) => {
    const word = choices.find((one) => one === given);
    if (word === undefined) throw invalid(name, given, `one of ${choices.join(', ')}`);
    return word;
  }),
  choices,
});

export const whole = (help: string, from: number, to?: number): Parameter<number | undefined> =>
  optional(help, (name, given) => {
    const value = typeof given === 'string' && /^\d+$/.test(given) ? Number(given) : given;
    if (typeof value === 'number' && Number.isSafeInteger(value) && value >= from && value <= (to ?? value))
      return value;
    throw invalid(name, value, `an integer from ${from}${to === undefined ? '' : ` to ${to}`}`);
  });

/** The value stays a string, so that a link can include it. Parse it with `toMilliseconds`. */
export const duration = (help: string): Parameter<string | undefined> =>
  optional(help, (name, given) => {
    if (parseDuration(given) === undefined) throw invalid(name, given, 'a duration such as 30s, 5m or 2h');
    return given as string;
  });

/** The value is an ISO 8601 string in UTC. */
export const time = (help: string): Parameter<string | undefined> =>
  optional(`${help}, such as 2030-01-31T08:00:00Z`, (name, given) => {
    // An operator may paste a time as the pages print it.
    const milliseconds = parseTimestamp(parseText(name, given).replace(/^(\S+) (\S+) UTC$/, '$1T$2Z'));
    if (milliseconds === undefined) throw invalid(name, given, 'a time such as 2030-01-31T08:00:00Z');
    return new Date(milliseconds).toISOString();
  });

export const flag = (help: string): Parameter<boolean> => ({
  kind: 'flag',
  help,
  parse(name, given = false) {
    if (given === true || given === 'true') return true;
    if (given === false || given === 'false') return false;
    throw invalid(name, given, 'true or false');
  },
});

const LARGEST_PAGE = 200;

/** A list of at most one page of strings. Duplicates are removed. */
export const list = (help: string): Parameter<readonly string[]> => ({
  kind: 'list',
  help,
  parse(name, given = []) {
    const all: readonly unknown[] = Array.isArray(given) ? given : [given];
    if (all.length > LARGEST_PAGE) throw invalid(name, given, `at most ${LARGEST_PAGE} values`);
    return [...new Set(all.map((one) => parseText(name, one)))];
  },
});

export const bytes = (help: string, most: number): Parameter<Buffer | undefined> => ({
  ...optional(help, (name, given) => {
    const decoded = Buffer.from(typeof given === 'string' ? given : '', 'base64');
    if (decoded.length <= most && decoded.toString('base64') === given) return decoded;
    const accepted = `at most ${most} bytes (base64 in JSON)`;
    throw invalid(name, decoded, accepted, `${name} must be ${accepted}.`);
  }),
  kind: 'bytes',
});

export const PAGE = {
  pageSize: advanced(withDefault(whole(`rows per page, 1 to ${LARGEST_PAGE}`, 1, LARGEST_PAGE), 50)),
  pageToken: text('nextPageToken of the previous page'),
} as const;

/** The attributes of a list of `NAME=VALUE`. */
export const parseAttributes = (name: string, pairs: readonly string[]): Readonly<Record<string, string>> =>
  Object.fromEntries(
    pairs.map((pair) => {
      const at = pair.indexOf('=');
      // The error must not quote the entry, because it goes into the audit log, which viewers can read.
      if (at < 1)
        throw new ConfigError(
          'INVALID_OPTION',
          `Write each attribute as NAME=VALUE, such as region=eu. An entry in "${name}" has no name or no "=".`,
        );
      return [pair.slice(0, at), pair.slice(at + 1)];
    }),
  );
