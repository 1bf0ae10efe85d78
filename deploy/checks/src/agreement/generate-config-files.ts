/**
 * Generates config files from the keys and rules of the config model, so that a new key or rule is tested
 * automatically.
 */
import {
  CHAIN_LOSS_RULES,
  CHAIN_WARNINGS,
  conditionsOf,
  DECLARABLE_STORES,
  evaluateRules,
  fileRules,
  flattenKeys,
  FORMATS,
  FUNCTION_KEYS,
  FUNCTION_KINDS,
  type FunctionKind,
  type Key,
  LOSS_RULES,
  millisecondsOf,
  parseCondition,
  type Rule,
  SUBSCRIBER_KEYS,
} from 'pubsub-guarantees/internal/config';
import { isDuration, typesOf } from '../generate/model.ts';

type Kind = FunctionKind | 'subscriber';
/** A consumer's settings, keyed by dotted path, such as `debounce.wait`. */
type Settings = Readonly<Record<string, unknown>>;
type Consumer = Readonly<{ kind: Kind; settings: Settings }>;

const KINDS: readonly Kind[] = ['subscriber', ...FUNCTION_KINDS];
/**
 * The kinds of consumer that are tested downstream of a function. `pipeline` is included because the deploy script
 * cannot deploy a subscriber. `dedup` and `delay` are included because they lose an upstream order.
 */
const CHAIN_ENDS: readonly Kind[] = ['subscriber', 'pipeline', 'dedup', 'delay'];
const ERRORS = fileRules();
const RULES = [...ERRORS, ...LOSS_RULES, ...CHAIN_LOSS_RULES, ...CHAIN_WARNINGS];
const KEYS = {
  subscriber: new Map(flattenKeys(SUBSCRIBER_KEYS)),
  function: new Map(flattenKeys(FUNCTION_KEYS)),
};

/** The rules that have a pattern look for constants. */
const CONSTANT_SELECTORS: readonly unknown[] = [
  'value:5',
  ['value:a', 'value:"b"'],
  { firstOf: ['body:/id', 'value:5'] },
];

/** Valid and invalid forms of a selector. */
const SELECTORS: readonly unknown[] = [
  ...CONSTANT_SELECTORS,
  'orderingKey',
  'value:',
  ['attribute:shop', 'body:/a~1b'],
  ['body:/id', 'body:id'],
  ['value:a', 'body:/id'],
  [],
  { firstOf: ['body:/id', 'attribute:"value:'] },
  { firstOf: ['body:/id', 'body:id'] },
  { firstOf: ['body:/id', ['body:/a', 'body:/b']] },
  { firstOf: ['body:/id'] },
  { firstOf: ['body:/id', 'orderingKey'], lastOf: [] },
  {},
];

const keysOf = (kind: Kind): ReadonlyMap<string, Key> => KEYS[kind === 'subscriber' ? kind : 'function'];
const parentOf = (path: string): string => path.replace(/\.?\w+$/, '');

/** Returns the paths of all keys that take a value, except required top-level keys such as the topics. */
const pathsOf = (kind: Kind): string[] =>
  [...keysOf(kind)]
    .filter(([path, { format, required }]) => format !== undefined && (path.includes('.') || !required))
    .map(([path]) => path);

const accepts = (kind: Kind, path: string): boolean =>
  keysOf(kind).has(path) &&
  (kind === 'subscriber' ||
    [path, parentOf(path)].every((each) => keysOf(kind).get(each)?.kinds?.includes(kind) ?? true));

/** Returns a valid sample value for a config key. For a boolean or an enum, the value turns the option on. */
function sampleOf({ format = {}, default: standard }: Key): unknown {
  if (format.enum !== undefined) return format.enum.find((value) => value !== standard);
  if (typesOf(format).includes('boolean')) return true;
  if (format === FORMATS.filter) return 'attributes.type = "${paid}"';
  if (format === SUBSCRIBER_KEYS.subscription.format) return 'Orders_To_Billing';
  if (isDuration(format.items)) return ['1m', '1h'];
  if (format === FORMATS.duration) return standard ?? '1m';
  return standard ?? format.minimum ?? 'body:/id';
}

/**
 * Returns valid and invalid test values for a config key, including values around the limits in the validation rules.
 */
function valuesOf(path: string, { format = {}, keys }: Key): unknown[] {
  const { maxItems } = format;
  const limits = RULES.flatMap(conditionsOf)
    .map(parseCondition)
    .flatMap((each) => (each.path === path && each.milliseconds !== undefined ? [each.milliseconds] : []));
  return [
    ' invalid',
    ...(format.enum ?? []),
    ...(isDuration(format) ? ['0s', '1s', '999999999d', ...limits.flatMap(around)] : []),
    ...(format.minimum === undefined ? [] : [format.minimum - 1, format.minimum]),
    ...(format.maximum === undefined ? [] : [format.maximum, format.maximum + 1]),
    ...(format.firstOf === undefined ? [] : SELECTORS),
    ...(maxItems === undefined ? [] : [0, maxItems, maxItems + 1].map((count) => Array(count).fill('1s'))),
    ...(isDuration(format.items) ? ['1m', ['1m', '0s'], [60]] : []),
    ...(format === FORMATS.filter ? ['', ...[256, 257].map((size) => 'attributes:'.padEnd(size, 'a'))] : []),
    ...(keys === undefined ? [] : [{}, false, { unknown: 1 }]),
  ];
}

/**
 * Returns the durations just below, at and just above a limit. Long durations use days, because a duration has at most
 * nine digits.
 */
function around(milliseconds: number): string[] {
  const unit = milliseconds < millisecondsOf('365d') ? 's' : 'd';
  return [-1, 0, 1].map((step) => `${milliseconds / millisecondsOf(`1${unit}`) + step}${unit}`);
}

/**
 * Returns the consumer with the config key `path` set, along with any required keys in the same section. If `path`
 * names a section that takes no plain value, the section's first key is set.
 */
function set({ kind, settings }: Consumer, path: string, value?: unknown): Consumer {
  const keys = [...keysOf(kind)];
  const [leaf, key] = keys.find(([each, one]) => one.format && [each, parentOf(each)].includes(path)) ?? [];
  // `toFile` sets the required top-level keys, such as the topics.
  if (leaf === undefined || key === undefined || (key.required && !leaf.includes('.')))
    return { kind, settings };
  const required = keys.filter(
    ([each, one]) => one.required && leaf.includes('.') && parentOf(each) === parentOf(leaf),
  );
  const samples = Object.fromEntries(
    [...required, [leaf, key] as const].map(([each, one]) => [each, sampleOf(one)]),
  );
  return { kind, settings: { ...samples, ...settings, ...(value !== undefined && { [leaf]: value }) } };
}

function nested(settings: Settings): Record<string, unknown> {
  const entry: Record<string, unknown> = {};
  for (const [path, value] of Object.entries(settings)) {
    const [parent = '', child] = path.split('.');
    entry[parent] =
      child === undefined ? (entry[parent] ?? value) : { ...(entry[parent] as object), [child]: value };
  }
  return entry;
}

/** Adds the options that the consumer's settings depend on, such as `once` for `select.dedupId`. */
function completed(consumer: Consumer): Consumer {
  const needs = ERRORS.filter(
    (rule) => evaluateRules([rule], { ...nested(consumer.settings), kind: consumer.kind }).length > 0,
  ).flatMap(({ unless = [] }) => unless.find((path) => accepts(consumer.kind, path)) ?? []);
  const result = needs.reduce((each, path) => set(each, path), consumer);
  return Object.keys(result.settings).length > Object.keys(consumer.settings).length
    ? completed(result)
    : result;
}

const plain = (kind: Kind): Consumer => ({ kind, settings: {} });

/** Declares the stores that the consumers use. */
function storesOf(chain: readonly Consumer[]): object | undefined {
  const used = DECLARABLE_STORES.filter((store) => chain.some(({ settings }) => settings['store'] === store));
  return used.length === 0 ? undefined : Object.fromEntries(used.map((store) => [store, { secret: 'url' }]));
}

/** Returns a config file in which each consumer reads the previous consumer's output. */
export function toFile(chain: readonly Consumer[], stores: object | undefined = storesOf(chain)): string {
  const sections = { functions: {}, subscribers: {} };
  for (const [index, { kind, settings }] of chain.entries()) {
    const [from, to] = [`topic-${index}`, `topic-${index + 1}`];
    const output = kind === 'saga' ? { steps: [to], module: 'sagas.ts' } : { to };
    const route = kind === 'subscriber' ? { topic: from } : { kind, from, ...output };
    const section = kind === 'subscriber' ? sections.subscribers : sections.functions;
    Object.assign(section, { [index === 0 ? 'one' : 'two']: { ...route, ...nested(settings) } });
  }
  return JSON.stringify({ project: 'my-shop', region: 'europe-west1', alerts: false, stores, ...sections });
}

/**
 * Yields consumers that test one config key at a time. Every consumer kind gets each key with a sample value. The full
 * list of test values is used only for a subscriber and for one function kind.
 */
function* singles(): Generator<Consumer[]> {
  for (const kind of KINDS) {
    for (const path of pathsOf(kind)) {
      yield [set(plain(kind), path)];
      if (kind !== 'subscriber' && kind !== FUNCTION_KINDS.find((each) => accepts(each, path))) continue;
      for (const value of valuesOf(path, keysOf(kind).get(path) as Key))
        yield [completed(set(plain(kind), path, value))];
    }
  }
}

/**
 * Returns the paths of the guarantee and policy options that a kind of consumer accepts. Setting a policy also sets its
 * required keys.
 */
const optionsOf = (kind: Kind): string[] =>
  pathsOf(kind).filter(
    (path) => accepts(kind, path) && parentOf(path) !== 'env' && !['maxInstances', 'memory'].includes(path),
  );

function* pairs(): Generator<Consumer[]> {
  for (const kind of KINDS) {
    for (const first of optionsOf(kind)) {
      for (const second of optionsOf(kind).filter((path) => path > first))
        yield [completed(set(set(plain(kind), first), second))];
    }
  }
}

/** Yields function-to-subscriber chains that combine each function policy with each subscriber option. */
function* chains(): Generator<Consumer[]> {
  const options = Object.keys(SUBSCRIBER_KEYS).filter((path) => path !== 'topic');
  for (const kind of FUNCTION_KINDS) {
    for (const first of ['', ...options.filter((path) => accepts(kind, path))]) {
      const upstream = first === '' ? plain(kind) : completed(set(plain(kind), first));
      for (const second of options) yield [upstream, completed(set(plain('subscriber'), second))];
    }
  }
}

type Chain = Readonly<{ upstream: Consumer; own: Consumer }>;

/**
 * Returns copies of the consumer chain with settings that make `condition` true. If the condition is a comparison, the
 * copies have values just below, at and just above its limit.
 */
function satisfying(chain: Chain, condition: string): Chain[] {
  const assign = (each: Chain, path: string, value?: unknown): Chain => {
    const [side, key] = path.startsWith('upstream.')
      ? (['upstream', path.slice(9)] as const)
      : (['own', path] as const);
    if (key === 'kind') return { ...each, [side]: { ...each[side], kind: value as Kind } };
    return { ...each, [side]: set(each[side], key, value) };
  };
  const { path, operator, text, other, milliseconds, sumPercent } = parseCondition(condition);
  if (operator === 'set' || operator === '=') return [assign(chain, path, text)];
  if (operator === '!=') return [assign(assign(chain, other ?? ''), path, 'body:/other')];
  // `casesOf` tries each kind, on both sides of the pattern.
  if (path === 'kind') return [chain];
  if (operator === '~') return CONSTANT_SELECTORS.map((value) => assign(chain, path, value));
  const limit = sumPercent === undefined ? '90s' : '11d';
  const base = other === undefined ? chain : assign(chain, other, limit);
  const limitMs = milliseconds ?? millisecondsOf(limit);
  if (!isDuration(keysOf(chain.own.kind).get(path)?.format?.items))
    return around(limitMs).map((value) => assign(base, path, value));
  const lastMs = sumPercent === undefined ? limitMs : (Math.floor(limitMs / sumPercent / 10) - 1) * 1_000;
  return around(lastMs).map((value) => assign(base, path, ['1s', value]));
}

const isAccepted = ({ kind, settings }: Consumer): boolean =>
  Object.keys(settings).every((path) => accepts(kind, path));

/**
 * Yields test cases for one validation rule: every way to violate it, and every exception to it. The cases cover each
 * consumer kind that accepts the rule's keys.
 */
function* casesOf({ keys, when, all = [], unless = [] }: Rule): Generator<Consumer[]> {
  const apply = (each: readonly Chain[], condition: string): Chain[] =>
    each.flatMap((one) => satisfying(one, condition));
  const isChain = [...(when ?? []), ...all].some((condition) => condition.includes('upstream.'));
  for (const kind of isChain ? CHAIN_ENDS : KINDS) {
    for (const key of keys.filter((path) => accepts(kind, path))) {
      for (const cause of when ?? [key]) {
        const conditions = [...new Set([cause, ...all])];
        const starts = FUNCTION_KINDS.map((front) => ({
          upstream: plain(front),
          own: set(plain(kind), key),
        }));
        const broken = starts
          .map((start) => conditions.reduce(apply, [start]))
          .find((each) => each.every(({ upstream }) => isAccepted(upstream)));
        for (const { upstream, own } of [
          ...(broken ?? []),
          ...unless.flatMap((one) => apply(broken ?? [], one)),
        ]) {
          if (own.kind !== kind || !isAccepted(own)) continue;
          yield [...(isChain ? [upstream] : []), completed(own)];
        }
      }
    }
  }
}

/** Returns the text of every generated config file, without duplicates. The text is JSON, which is also valid YAML. */
export const generateFiles = (): string[] => [
  ...new Set(
    [...singles(), ...pairs(), ...chains(), ...RULES.flatMap((rule) => [...casesOf(rule)])].map((chain) =>
      toFile(chain),
    ),
  ),
];
