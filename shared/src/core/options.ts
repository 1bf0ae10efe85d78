/**
 * Runtime checks for options and arguments. In JavaScript, a misspelled option would otherwise be ignored, and a
 * client passed in place of a store would fail on every message.
 *
 * Each check throws ConfigError `INVALID_OPTION` with the message "PATH is VALUE. Expected: …". An unknown name gets
 * a suggestion.
 */
import { nearest } from '../input/nearest.ts';
import { type Duration, toMilliseconds } from './duration.ts';
import { type ConfigError, invalidOption, refused, refusedAs } from './errors.ts';
import { propertyOf, shownValue } from './shown-value.ts';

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
    throw refused(path === '' ? 'options' : path, options, `an object with ${Object.keys(shape).join(', ')}`);
  }
  const checks: Readonly<Record<string, Check>> = shape;
  const at = (name: string): string => (path === '' ? name : `${path}.${name}`);
  for (const name of Object.keys(options)) {
    if (!Object.hasOwn(checks, name)) throw unknownName(at(name), name, Object.keys(checks));
  }
  for (const [name, check] of Object.entries(checks)) {
    const value: unknown = Reflect.get(options, name);
    if (value !== undefined || needed.has(check)) check(at(name), value);
  }
}

const unknownName = (path: string, name: string, known: readonly string[]): ConfigError => {
  const near = nearest(name, known);
  const hint =
    near === undefined ? `Known options: ${known.join(', ') || 'none'}.` : `Did you mean "${near}"?`;
  const option = { path, value: 'not a known option', accepted: near ?? known.join(', ') };
  return invalidOption(`Unknown option ${JSON.stringify(path)}. ${hint}`, option);
};

const needed = new WeakSet<Check>();

/** Makes an option mandatory. */
export function required(check: Check): Check {
  const own: Check = (path, value) => check(path, value);
  needed.add(own);
  return own;
}

export const anything: Check = () => undefined;
/** A duration, which may be zero. */
export const duration: Check = (path, value) => void toMilliseconds(value as string, path);
/** A duration within inclusive limits. Timeouts use a minimum of `1ms`, because nothing can finish in zero time. */
export const durationFrom =
  (least: Duration, most?: Duration): Check =>
  (path, value) => {
    const milliseconds = toMilliseconds(value as string, path);
    if (milliseconds < toMilliseconds(least)) throw refused(path, value, `at least ${least}`);
    if (most !== undefined && milliseconds > toMilliseconds(most))
      throw refused(path, value, `at most ${most}`);
  };
export const text: Check = (path, value) => {
  if (typeof value !== 'string' || value === '') throw refused(path, value, 'a non-empty string');
};
/** A string that may be empty. The caller validates its content. */
export const anyText: Check = (path, value) => {
  if (typeof value !== 'string') throw refused(path, value, 'a string');
};
/** A retention period. It is capped because store timestamps end in the year 9999. */
export const keptFor = (least: Duration): Check => durationFrom(least, '36500d');
/** The name of a consumer or a source. Lone surrogates all encode to the same bytes, so two names could collide. */
export const name: Check = (path, value) => {
  if (typeof value !== 'string' || value === '' || !value.isWellFormed())
    throw refused(path, value, 'a non-empty string of well-formed Unicode');
};
export const fullTopic: Check = (path, value) => {
  if (typeof value !== 'string' || !FULL_TOPIC.test(value))
    throw refused(path, value, 'projects/PROJECT/topics/TOPIC');
};
const FULL_TOPIC = /^projects\/[^/\s]+\/topics\/[^/\s]+$/;
/** A host name, an IPv4 address, or an IPv6 address in brackets; then the port. */
export const address: Check = (path, value) => void hostAndPort(path, value);
export function hostAndPort(path: string, value: unknown): Readonly<{ host: string; port: number }> {
  const [, host, port] = (typeof value === 'string' && HOST_AND_PORT.exec(value)) || [];
  if (host !== undefined && Number(port) >= 1 && Number(port) <= 65_535) return { host, port: Number(port) };
  throw refused(path, value, 'host:port, for example 127.0.0.1:8085 or [::1]:8085');
}
const HOST_AND_PORT = /^(\[[0-9A-Fa-f:.]{2,45}\]|[A-Za-z0-9][A-Za-z0-9._-]{0,252}):(\d{1,5})$/;
export const flag: Check = (path, value) => {
  if (typeof value !== 'boolean') throw refused(path, value, 'true or false');
};
export const callable: Check = (path, value) => {
  if (typeof value !== 'function') throw refused(path, value, 'a function');
};
export const number: Check = (path, value) => {
  if (typeof value !== 'number' || Number.isNaN(value)) throw refused(path, value, 'a number');
};
export const isObject: Check = (path, value) => {
  if (typeof value !== 'object' || value === null) throw refused(path, value, 'an object');
};
export const bytes: Check = (path, value) => {
  if (!(value instanceof Uint8Array)) throw refused(path, value, 'a Buffer or a Uint8Array');
};
export const signal: Check = (path, value) => {
  if (!(value instanceof AbortSignal)) throw refused(path, value, 'an AbortSignal');
};
export const whole =
  (from: number, to = Number.MAX_SAFE_INTEGER): Check =>
  (path, value) => {
    if (Number.isSafeInteger(value) && Number(value) >= from && Number(value) <= to) return;
    const range = to === Number.MAX_SAFE_INTEGER ? `of ${from} or more` : `from ${from} to ${to}`;
    throw refused(path, value, `an integer ${range}`);
  };
export const oneOf =
  (...accepted: readonly string[]): Check =>
  (path, value) => {
    if (typeof value !== 'string' || !accepted.includes(value))
      throw refused(path, value, `${accepted.length > 1 ? 'one of ' : ''}${accepted.join(', ')}`);
  };
export const listOf =
  (check: Check, what = 'an array'): Check =>
  (path, value) => {
    if (!Array.isArray(value)) throw refused(path, value, what);
    for (const [index, item] of value.entries()) check(`${path}[${index}]`, item);
  };
export const objectOf =
  <Options extends object>(shape: Shape<Required<Options>>): Check =>
  (path, value) =>
    checkOptions<Options>(value, shape, path);

/** Like `objectOf`, but ignores unknown names. Use it for data that a newer version may have written. */
export const atLeast =
  <Options extends object>(shape: Shape<Required<Options>>): Check =>
  (path, value) => {
    const isMap = typeof value === 'object' && value !== null && !Array.isArray(value);
    const known = isMap && Object.entries(value).filter(([name]) => Object.hasOwn(shape, name));
    checkOptions<Options>(known ? Object.fromEntries(known) : value, shape, path);
  };

/** An object whose names are free and whose values all pass `check`. */
export const recordOf =
  (check: Check): Check =>
  (path, value) => {
    isObject(path, value);
    for (const [name, member] of Object.entries(value as object)) check(`${path}.${name}`, member);
  };

/** An object with at least these properties, such as an earlier result that the caller passes back. */
export const holding =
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
export function retryPauses(
  { min, max }: RetryPauses = {},
  standardMin: Duration,
  standardMax: Duration,
  path = '',
): Readonly<{ minMs: number; maxMs: number }> {
  const of = path === '' ? '' : `${path}.`;
  checkAtMost(
    { path: `${of}retry.min`, given: min, standard: standardMin },
    { path: `${of}retry.max`, given: max, standard: standardMax },
  );
  return { minMs: toMilliseconds(min ?? standardMin), maxMs: toMilliseconds(max ?? standardMax) };
}

/** A duration option and its default. */
type Length = Readonly<{ path: string; given: Duration | undefined; standard: Duration }>;

/**
 * Throws ConfigError if the first duration exceeds the second. `checkBelow` also rejects equal durations. The error
 * names the option that the caller set, or the first option if both are set.
 */
export const checkAtMost = (small: Length, large: Length, because?: string): void =>
  checkFit(small, large, false, because);
export const checkBelow = (small: Length, large: Length, because?: string): void =>
  checkFit(small, large, true, because);

function checkFit(small: Length, large: Length, isBelow: boolean, because = ''): void {
  const [low, high] = [small.given ?? small.standard, large.given ?? large.standard];
  const [lowMs, highMs] = [toMilliseconds(low, small.path), toMilliseconds(high, large.path)];
  if (isBelow ? lowMs < highMs : lowMs <= highMs) return;
  const reason = because === '' ? '' : `, because ${because}`;
  if (small.given === undefined && large.given !== undefined) {
    const word = isBelow ? 'more than' : 'at least';
    throw refused(large.path, high, `${word} ${small.path} ("${low}")${reason}`);
  }
  throw refused(small.path, low, `${isBelow ? 'less than' : 'at most'} ${large.path} ("${high}")${reason}`);
}

/** An object with these methods. `example` tells the user how to create one. */
export const port =
  (methods: readonly string[], example: string): Check =>
  (path, value) => {
    const missing = methods.find((method) => typeof propertyOf(value, method) !== 'function');
    if (missing === undefined) return;
    if (typeof value !== 'object' || value === null || value instanceof Promise)
      throw refused(path, value, example);
    throw refusedAs(path, `${shownValue(value)}, which has no "${missing}" method`, example);
  };

export const clock = port(['now', 'monotonic', 'after'], 'a clock, for example systemClock()');
export const log = port(['info', 'warn', 'error'], 'a log, for example jsonLog(console.log)');
/** A context from `contextFor`. */
export const sweepContext = holding({ consumer: text, deadline: number, signal, log });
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
