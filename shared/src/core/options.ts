/**
 * Runtime checks for options and arguments. In JavaScript, a misspelled option would otherwise be ignored, and a
 * client passed in place of a store would fail on every message.
 *
 * Each check throws ConfigError `INVALID_OPTION` with the message "PATH is VALUE. Expected: …". An unknown name gets
 * a suggestion.
 */
import { nearest } from '../input/nearest.ts';
import { type Duration, toMilliseconds } from './duration.ts';
import { type ConfigError, invalidOption, optionError, describedOptionError } from './errors.ts';
import { propertyOf, formatValue } from './format-value.ts';

export { nearest };

/** Throws ConfigError naming `path` unless the value is accepted. */
export type Check = (path: string, value: unknown) => void;

/** One check per option, so that the compiler reports a new option that has no check. */
export type Shape<Options> = Readonly<Record<keyof Options, Check>>;

/**
 * Checks that `options` is an object, has only known names and has valid values. For a nested object, `path` is the
 * prefix of its names, such as `retry` in `retry.min`.
 */
export function checkOptions<Options extends object>(
  options: unknown,
  shape: Shape<Required<Options>>,
  path = '',
): void {
  if (typeof options !== 'object' || options === null || Array.isArray(options)) {
    throw optionError(
      path === '' ? 'options' : path,
      options,
      `an object with ${Object.keys(shape).join(', ')}`,
    );
  }
  const checks: Readonly<Record<string, Check>> = shape;
  const pathOf = (name: string): string => (path === '' ? name : `${path}.${name}`);
  for (const name of Object.keys(options)) {
    if (!Object.hasOwn(checks, name)) throw unknownOptionError(pathOf(name), name, Object.keys(checks));
  }
  // Each delivery and each publish runs this loop, and `Object.entries` would allocate an array for each option.
  for (const name in checks) {
    const check = checks[name] as Check;
    const value: unknown = Reflect.get(options, name);
    if (value !== undefined || requiredChecks.has(check)) check(pathOf(name), value);
  }
}

const unknownOptionError = (path: string, name: string, knownNames: readonly string[]): ConfigError => {
  const closestName = nearest(name, knownNames);
  const hint =
    closestName === undefined
      ? `Known options: ${knownNames.join(', ') || 'none'}.`
      : `Did you mean "${closestName}"?`;
  const option = { path, value: 'not a known option', accepted: closestName ?? knownNames.join(', ') };
  return invalidOption(`Unknown option ${JSON.stringify(path)}. ${hint}`, option);
};

const requiredChecks = new WeakSet<Check>();

/** Makes an option mandatory. */
export function required(check: Check): Check {
  const requiredCheck: Check = (path, value) => check(path, value);
  requiredChecks.add(requiredCheck);
  return requiredCheck;
}

export const acceptAnyValue: Check = () => undefined;
/** A duration, which may be zero. */
export const duration: Check = (path, value) => void toMilliseconds(value as string, path);
/** A duration within inclusive limits. Timeouts use a minimum of `1ms`, because nothing can finish in zero time. */
export const durationFrom =
  (minimum: Duration, maximum?: Duration): Check =>
  (path, value) => {
    const milliseconds = toMilliseconds(value as string, path);
    if (milliseconds < toMilliseconds(minimum)) throw optionError(path, value, `at least ${minimum}`);
    if (maximum !== undefined && milliseconds > toMilliseconds(maximum))
      throw optionError(path, value, `at most ${maximum}`);
  };
export const text: Check = (path, value) => {
  if (typeof value !== 'string' || value === '') throw optionError(path, value, 'a non-empty string');
};
/** A string that may be empty. The caller validates its content. */
export const anyText: Check = (path, value) => {
  if (typeof value !== 'string') throw optionError(path, value, 'a string');
};
/** A retention period. It is capped because store timestamps end in the year 9999. */
export const retentionFrom = (minimum: Duration): Check => durationFrom(minimum, '36500d');
/** The name of a consumer or a source. Lone surrogates all encode to the same bytes, so two names could collide. */
export const name: Check = (path, value) => {
  if (typeof value !== 'string' || value === '' || !value.isWellFormed())
    throw optionError(path, value, 'a non-empty string of well-formed Unicode');
};
export const fullTopic: Check = (path, value) => {
  if (typeof value !== 'string' || !FULL_TOPIC_PATTERN.test(value))
    throw optionError(path, value, 'projects/PROJECT/topics/TOPIC');
};
const FULL_TOPIC_PATTERN = /^projects\/[^/\s]+\/topics\/[^/\s]+$/;
/** A host name, an IPv4 address, or an IPv6 address in brackets; then the port. */
export const address: Check = (path, value) => void hostAndPort(path, value);
export function hostAndPort(path: string, value: unknown): Readonly<{ host: string; port: number }> {
  const [, host, port] = (typeof value === 'string' && HOST_PORT_PATTERN.exec(value)) || [];
  if (host !== undefined && Number(port) >= 1 && Number(port) <= 65_535) return { host, port: Number(port) };
  throw optionError(path, value, 'host:port, for example 127.0.0.1:8085 or [::1]:8085');
}
const HOST_PORT_PATTERN = /^(\[[0-9A-Fa-f:.]{2,45}\]|[A-Za-z0-9][A-Za-z0-9._-]{0,252}):(\d{1,5})$/;
export const flag: Check = (path, value) => {
  if (typeof value !== 'boolean') throw optionError(path, value, 'true or false');
};
export const callable: Check = (path, value) => {
  if (typeof value !== 'function') throw optionError(path, value, 'a function');
};
export const number: Check = (path, value) => {
  if (typeof value !== 'number' || Number.isNaN(value)) throw optionError(path, value, 'a number');
};
export const isObject: Check = (path, value) => {
  if (typeof value !== 'object' || value === null) throw optionError(path, value, 'an object');
};
export const bytes: Check = (path, value) => {
  if (!(value instanceof Uint8Array)) throw optionError(path, value, 'a Buffer or a Uint8Array');
};
export const signal: Check = (path, value) => {
  if (!(value instanceof AbortSignal)) throw optionError(path, value, 'an AbortSignal');
};
export const integer =
  (from: number, to = Number.MAX_SAFE_INTEGER): Check =>
  (path, value) => {
    if (Number.isSafeInteger(value) && Number(value) >= from && Number(value) <= to) return;
    const range = to === Number.MAX_SAFE_INTEGER ? `of ${from} or more` : `from ${from} to ${to}`;
    throw optionError(path, value, `an integer ${range}`);
  };
export const oneOf =
  (...accepted: readonly string[]): Check =>
  (path, value) => {
    if (typeof value !== 'string' || !accepted.includes(value))
      throw optionError(path, value, `${accepted.length > 1 ? 'one of ' : ''}${accepted.join(', ')}`);
  };
export const listOf =
  (check: Check, description = 'an array'): Check =>
  (path, value) => {
    if (!Array.isArray(value)) throw optionError(path, value, description);
    for (const [index, item] of value.entries()) check(`${path}[${index}]`, item);
  };
export const objectOf =
  <Options extends object>(shape: Shape<Required<Options>>): Check =>
  (path, value) =>
    checkOptions<Options>(value, shape, path);

/** Like `objectOf`, but ignores unknown names. Use it for data that a newer version may have written. */
export const looseObjectOf =
  <Options extends object>(shape: Shape<Required<Options>>): Check =>
  (path, value) => {
    const isPlainObject = typeof value === 'object' && value !== null && !Array.isArray(value);
    const knownEntries =
      isPlainObject && Object.entries(value).filter(([name]) => Object.hasOwn(shape, name));
    checkOptions<Options>(knownEntries ? Object.fromEntries(knownEntries) : value, shape, path);
  };

/** An object whose names are free and whose values all pass `check`. */
export const recordOf =
  (check: Check): Check =>
  (path, value) => {
    isObject(path, value);
    for (const [name, member] of Object.entries(value as object)) check(`${path}.${name}`, member);
  };

/** An object with at least these properties, such as an earlier result that the caller passes back. */
export const withProperties =
  (checks: Readonly<Record<string, Check>>): Check =>
  (path, value) => {
    isObject(path, value);
    for (const [name, check] of Object.entries(checks)) check(`${path}.${name}`, propertyOf(value, name));
  };

/** Exponential backoff. The delay starts at `min` and doubles after each consecutive failure, up to `max`. */
export type RetryPauses = Readonly<{
  /** The delay after the first failure, at least `1ms`. The default depends on the function that takes this option. */
  min?: Duration;
  /** The longest delay, at least `min`. The default depends on the function that takes this option. */
  max?: Duration;
}>;
export const RETRY_SHAPE: Shape<Required<RetryPauses>> = {
  min: durationFrom('1ms'),
  max: durationFrom('1ms'),
};
/** Returns the backoff limits in milliseconds. Throws ConfigError if `max` is less than `min`. */
export function resolveBackoff(
  { min, max }: RetryPauses = {},
  defaultMin: Duration,
  defaultMax: Duration,
  path = '',
): Readonly<{ minMs: number; maxMs: number }> {
  const pathPrefix = path === '' ? '' : `${path}.`;
  checkAtMost(
    { path: `${pathPrefix}retry.min`, given: min, standard: defaultMin },
    { path: `${pathPrefix}retry.max`, given: max, standard: defaultMax },
  );
  return { minMs: toMilliseconds(min ?? defaultMin), maxMs: toMilliseconds(max ?? defaultMax) };
}

/** A duration option and its default. */
type DurationOption = Readonly<{ path: string; given: Duration | undefined; standard: Duration }>;

/**
 * Throws ConfigError if the first duration exceeds the second. `checkBelow` also rejects equal durations. The error
 * names the option that the caller set, or the first option if both are set.
 */
export const checkAtMost = (
  shorterOption: DurationOption,
  longerOption: DurationOption,
  explanation?: string,
): void => checkDurationOrder(shorterOption, longerOption, false, explanation);
export const checkBelow = (
  shorterOption: DurationOption,
  longerOption: DurationOption,
  explanation?: string,
): void => checkDurationOrder(shorterOption, longerOption, true, explanation);

function checkDurationOrder(
  shorterOption: DurationOption,
  longerOption: DurationOption,
  isStrict: boolean,
  explanation = '',
): void {
  const [shorterDuration, longerDuration] = [
    shorterOption.given ?? shorterOption.standard,
    longerOption.given ?? longerOption.standard,
  ];
  const [shorterMs, longerMs] = [
    toMilliseconds(shorterDuration, shorterOption.path),
    toMilliseconds(longerDuration, longerOption.path),
  ];
  if (isStrict ? shorterMs < longerMs : shorterMs <= longerMs) return;
  const reason = explanation === '' ? '' : `, because ${explanation}`;
  if (shorterOption.given === undefined && longerOption.given !== undefined) {
    const comparison = isStrict ? 'more than' : 'at least';
    throw optionError(
      longerOption.path,
      longerDuration,
      `${comparison} ${shorterOption.path} ("${shorterDuration}")${reason}`,
    );
  }
  throw optionError(
    shorterOption.path,
    shorterDuration,
    `${isStrict ? 'less than' : 'at most'} ${longerOption.path} ("${longerDuration}")${reason}`,
  );
}

/** An object with these methods. `example` tells the user how to create one. */
export const port =
  (methods: readonly string[], example: string): Check =>
  (path, value) => {
    const missingMethod = methods.find((method) => typeof propertyOf(value, method) !== 'function');
    if (missingMethod === undefined) return;
    if (typeof value !== 'object' || value === null || value instanceof Promise)
      throw optionError(path, value, example);
    throw describedOptionError(
      path,
      `${formatValue(value)}, which has no "${missingMethod}" method`,
      example,
    );
  };

export const clock = port(['now', 'monotonic', 'after'], 'a clock, for example systemClock()');
export const log = port(['info', 'warn', 'error'], 'a log, for example jsonLog(console.log)');
/** A context from `contextFor`. */
export const sweepContext = withProperties({ consumer: text, deadline: number, signal, log });
export const publisher = port(['publish'], 'a publisher, for example pubsubPublisher(pubsub)');
export const taskQueue = port(['create'], 'a task queue, for example cloudTasksQueue(client, options)');
export const payloads = port(
  ['put', 'get', 'done', 'sweep'],
  'a payload store, for example firestorePayloads(firestore)',
);
export const transaction = port(['get', 'getAll', 'set'], "the transaction from Firestore's runTransaction");
export const ledger = port(
  ['change', 'read', 'due', 'pending', 'list'],
  'a ledger, for example firestoreLedger(firestore)',
);
