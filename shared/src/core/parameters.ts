/**
 * Declares and parses action parameters. Forms, queries and command lines supply strings, and JSON supplies any type.
 * The same parser reads strings and JSON values, so pages, the API and commands accept the same input.
 */
import { ConfigError } from './errors.ts';
import { byteLength } from './message.ts';
import * as is from './options.ts';
import { formatValue } from './format-value.ts';
import { readBoolean, readInteger, readTime, toDuration } from './printed-values.ts';

/** One input of an action. */
export type Parameter<Value = unknown> = Readonly<{
  /** `bytes` are base64 in JSON, a file on the command line and typed text in a form. */
  kind: 'text' | 'flag' | 'list' | 'bytes';
  help: string;
  choices?: readonly string[];
  isRequired?: true;
  /** A form hides the field under "Advanced options" while it has its default value. */
  isAdvanced?: true;
  /** Accepted, but left out of the help and of forms. */
  isHidden?: true;
  /** If omitted, the current value stays. A form that shows this value therefore rejects an emptied field. */
  isReplacement?: true;
  /** Shown in printed commands for an optional parameter that is usually needed. */
  placeholder?: string;
  /** `rawValue` is undefined if the caller omitted the parameter. Throws ConfigError `INVALID_OPTION`. */
  parse(name: string, rawValue: unknown): Value;
}>;

export type Parameters = Readonly<Record<string, Parameter>>;
export type InputOf<Declared extends Parameters> = {
  readonly [Name in keyof Declared]: ReturnType<Declared[Name]['parse']>;
};

/** An empty string counts as omitted, because a form sends one for each blank field. */
export function parseInput<Declared extends Parameters>(
  parameters: Declared,
  rawValue: unknown,
): InputOf<Declared> {
  const definitions = Object.entries(parameters);
  is.checkOptions(rawValue, Object.fromEntries(definitions.map(([name]) => [name, is.acceptAnyValue])));
  return Object.fromEntries(
    definitions.map(([name, { parse }]) => {
      const value: unknown = Reflect.get(rawValue as object, name);
      return [name, parse(name, value === '' || value === null ? undefined : value)];
    }),
  ) as InputOf<Declared>;
}

function invalidParameterError(
  path: string,
  rawValue: unknown,
  accepted: string,
  text?: string,
): ConfigError {
  const value = formatValue(rawValue);
  const option = { path, value, accepted };
  return new ConfigError('INVALID_OPTION', text ?? `${path} must be ${accepted}, but is ${value}.`, {
    option,
  });
}

/** Room for the longest attribute with its name, and for a page token that holds the longest key. */
const MAX_TEXT_BYTES = 1_400;

function parseText(name: string, rawValue: unknown): string {
  if (
    typeof rawValue === 'string' &&
    rawValue !== '' &&
    rawValue.isWellFormed() &&
    byteLength(rawValue) <= MAX_TEXT_BYTES
  )
    return rawValue;
  throw invalidParameterError(name, rawValue, `text of 1 to ${MAX_TEXT_BYTES} bytes`);
}

const optionalParameter = <Value>(
  help: string,
  parse: Parameter<Value>['parse'],
): Parameter<Value | undefined> => ({
  kind: 'text',
  help,
  parse: (name, rawValue) => (rawValue === undefined ? undefined : parse(name, rawValue)),
});

export const required = <Value>(parameter: Parameter<Value | undefined>): Parameter<Value> => ({
  ...parameter,
  isRequired: true,
  parse(name, rawValue) {
    const value = parameter.parse(name, rawValue);
    if (value === undefined)
      throw invalidParameterError(name, rawValue, parameter.help, `${name} is required: ${parameter.help}.`);
    return value;
  },
});

export const advanced = <Value>(parameter: Parameter<Value>): Parameter<Value> => ({
  ...parameter,
  isAdvanced: true,
});

export const withDefault = <Value extends string | number>(
  parameter: Parameter<Value | undefined>,
  defaultValue: NoInfer<Value>,
): Parameter<Value> => ({
  ...parameter,
  help: `${parameter.help} (default: ${defaultValue})`,
  parse: (name, rawValue) => parameter.parse(name, rawValue) ?? defaultValue,
});

export const text = (help: string): Parameter<string | undefined> => optionalParameter(help, parseText);

export const choice = <const Word extends string>(
  help: string,
  choices: readonly Word[],
): Parameter<Word | undefined> => ({
  ...optionalParameter(help, (name, rawValue) => {
    const match = choices.find((candidate) => candidate === rawValue);
    if (match === undefined) throw invalidParameterError(name, rawValue, `one of ${choices.join(', ')}`);
    return match;
  }),
  choices,
});

export const integer = (help: string, min: number, max?: number): Parameter<number | undefined> =>
  optionalParameter(help, (name, rawValue) => {
    const value = readInteger(rawValue) ?? rawValue;
    if (typeof value === 'number' && Number.isSafeInteger(value) && value >= min && value <= (max ?? value))
      return value;
    throw invalidParameterError(
      name,
      value,
      `an integer from ${min}${max === undefined ? '' : ` to ${max}`}`,
    );
  });

/** The value stays a string, so that a link can include it. Parse it with `toMilliseconds`. */
export const duration = (help: string): Parameter<string | undefined> =>
  optionalParameter(help, (name, rawValue) => {
    const value = toDuration(rawValue);
    if (value === undefined) throw invalidParameterError(name, rawValue, 'a duration such as 30s, 5m or 2h');
    return value;
  });

/** The value is an ISO 8601 string in UTC. */
export const time = (help: string): Parameter<string | undefined> =>
  optionalParameter(`${help}, such as 2030-01-31T08:00:00Z`, (name, rawValue) => {
    const milliseconds = readTime(parseText(name, rawValue));
    if (milliseconds === undefined)
      throw invalidParameterError(name, rawValue, 'a time such as 2030-01-31T08:00:00Z');
    return new Date(milliseconds).toISOString();
  });

export const flag = (help: string): Parameter<boolean> => ({
  kind: 'flag',
  help,
  parse(name, rawValue = false) {
    // `?force` has an empty value, and does not mean false.
    const value = typeof rawValue === 'string' && rawValue !== '' ? readBoolean(rawValue) : rawValue;
    if (typeof value === 'boolean') return value;
    throw invalidParameterError(name, rawValue, 'true or false');
  },
});

const MAX_PAGE_SIZE = 200;

/** A list of at most one page of strings. Duplicates are removed. */
export const list = (help: string): Parameter<readonly string[]> => ({
  kind: 'list',
  help,
  parse(name, rawValue = []) {
    const values: readonly unknown[] = Array.isArray(rawValue) ? rawValue : [rawValue];
    if (values.length > MAX_PAGE_SIZE)
      throw invalidParameterError(name, rawValue, `at most ${MAX_PAGE_SIZE} values`);
    return [...new Set(values.map((item) => parseText(name, item)))];
  },
});

export const bytes = (help: string, maxBytes: number): Parameter<Buffer | undefined> => ({
  ...optionalParameter(help, (name, rawValue) => {
    const decodedBytes = Buffer.from(typeof rawValue === 'string' ? rawValue : '', 'base64');
    if (decodedBytes.length <= maxBytes && decodedBytes.toString('base64') === rawValue) return decodedBytes;
    const accepted = `at most ${maxBytes} bytes (base64 in JSON)`;
    throw invalidParameterError(name, decodedBytes, accepted, `${name} must be ${accepted}.`);
  }),
  kind: 'bytes',
});

export const PAGINATION = {
  pageSize: advanced(withDefault(integer(`rows per page, 1 to ${MAX_PAGE_SIZE}`, 1, MAX_PAGE_SIZE), 50)),
  pageToken: text('nextPageToken of the previous page'),
} as const;

/** The attributes of a list of `NAME=VALUE`. */
export const parseAttributes = (name: string, pairs: readonly string[]): Readonly<Record<string, string>> =>
  Object.fromEntries(
    pairs.map((pair) => {
      const separatorIndex = pair.indexOf('=');
      // The error must not quote the entry, because it goes into the audit log, which viewers can read.
      if (separatorIndex < 1)
        throw new ConfigError(
          'INVALID_OPTION',
          `Write each attribute as NAME=VALUE, such as region=eu. An entry in "${name}" has no name or no "=".`,
        );
      return [pair.slice(0, separatorIndex), pair.slice(separatorIndex + 1)];
    }),
  );
