/**
 * Generates config files from the keys and rules of the config model, so that a new key or rule is tested
 * automatically.
 */
import {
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
  millisecondsOf,
  parseCondition,
  type Rule,
  SERVICE_KEYS,
  SUBSCRIBER_KEYS,
  WARNINGS,
} from 'pubsub-guarantees/internal/config';
import { isDuration } from '../generate/model.ts';

type Kind = FunctionKind | 'subscriber';
/** A consumer's settings, keyed by dotted path, such as `debounce.wait`. */
type Settings = Readonly<Record<string, unknown>>;
type Consumer = Readonly<{ kind: Kind; settings: Settings }>;

const KINDS: readonly Kind[] = ['subscriber', ...FUNCTION_KINDS];
/**
 * The kinds of consumer that are tested downstream of a function. `pipeline` is included because the deploy script
 * cannot deploy a subscriber.
 */
const CHAIN_ENDS: readonly Kind[] = ['subscriber', 'pipeline'];
const ERRORS = fileRules();
const RULES = [...ERRORS, ...WARNINGS];
const KEYS = {
  subscriber: new Map(flattenKeys(SUBSCRIBER_KEYS)),
  function: new Map(flattenKeys(FUNCTION_KEYS)),
};

const keysOf = (kind: Kind): ReadonlyMap<string, Key> => KEYS[kind === 'subscriber' ? kind : 'function'];
const parentOf = (path: string): string => path.replace(/\.?\w+$/, '');

/** Returns the paths of all leaf keys, except required top-level keys such as the topics. */
const pathsOf = (kind: Kind): string[] =>
  [...keysOf(kind)]
    .filter(([path, { keys, required }]) => keys === undefined && (path.includes('.') || !required))
    .map(([path]) => path);

const accepts = (kind: Kind, path: string): boolean =>
  keysOf(kind).has(path) &&
  (kind === 'subscriber' ||
    [path, parentOf(path)].every((each) => keysOf(kind).get(each)?.kinds?.includes(kind) ?? true));

/** Returns a valid sample value for a config key. For a boolean or an enum, the value turns the option on. */
function sampleOf({ format = {}, default: standard }: Key): unknown {
  if (format.enum !== undefined) return format.enum.find((value) => value !== standard);
  if (format.type === 'boolean') return true;
  if (format === FORMATS.duration) return standard ?? '1m';
  return standard ?? format.minimum ?? 'body:/id';
}

/**
 * Returns valid and invalid test values for a config key, including values around the limits in the validation rules.
 */
function valuesOf(path: string, { format = {} }: Key): unknown[] {
  const limits = RULES.flatMap(conditionsOf)
    .map(parseCondition)
    .flatMap((each) => (each.path === path && each.milliseconds !== undefined ? [each.milliseconds] : []));
  return [
    ' invalid',
    ...(format.enum ?? []),
    ...(isDuration(format) ? ['0s', '1s', '999999999d', ...limits.flatMap(around)] : []),
    ...(format.minimum === undefined ? [] : [format.minimum - 1, format.minimum]),
    ...(format.maximum === undefined ? [] : [format.maximum, format.maximum + 1]),
    ...(format.items === undefined ? [] : [['attribute:shop', 'body:/a~1b'], ['body:/id', 'body:id'], []]),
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
 * names a section, the section's first key is set.
 */
function set({ kind, settings }: Consumer, path: string, value?: unknown): Consumer {
  const keys = [...keysOf(kind)];
  const [leaf, key] = keys.find(([each]) => parentOf(each) === path) ?? [path, keysOf(kind).get(path)];
  if (key === undefined) return { kind, settings };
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
    entry[parent] = child === undefined ? value : { ...(entry[parent] as object), [child]: value };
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
function toFile(chain: readonly Consumer[], stores: object | undefined = storesOf(chain)): string {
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
  pathsOf(kind).filter((path) => accepts(kind, path) && parentOf(path) !== 'env' && path !== 'maxInstances');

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
  const { path, operator, text, other, milliseconds } = parseCondition(condition);
  if (operator === 'set' || operator === '=') return [assign(chain, path, text)];
  if (operator === '!=') return [assign(assign(chain, other ?? ''), path, 'body:/other')];
  const base = other === undefined ? chain : assign(chain, other, '90s');
  return around(milliseconds ?? 90_000).map((value) => assign(base, path, value));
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

/** Returns files with valid and invalid forms of the section `stores`, and with each way to need version 2. */
export const storeFiles = (): string[] => [
  ...[
    {},
    { postgres: {} },
    { postgres: { secret: 'url' } },
    { postgres: { secret: 'url' }, network: 'shop', subnetwork: 'west' },
    { postgres: { secret: 'url' }, subnetwork: 'west' },
    { postgres: { secret: 'postgresql://host/shop' } },
    { postgres: { create: true } },
    { postgres: { create: true }, network: 'shop' },
    { postgres: { create: true, secret: 'url' }, network: 'shop' },
  ].map((stores) => toFile([{ kind: 'dedup', settings: { store: 'postgres' } }], stores)),
  ...[{ inbox: true }, { inbox: false, store: 'firestore' }, { once: true, store: 'redis' }].map((settings) =>
    toFile([{ kind: 'subscriber', settings }]),
  ),
];

const SUBSCRIBERS = { one: { topic: 'topic-0', later: true }, two: { topic: 'topic-0' } };

/** Returns files with each key of `services` and `desk`, and with each way to break a rule across their keys. */
export function serviceFiles(): string[] {
  const api = (keys: object) => ({ services: { api: { command: 'node api.mts', ...keys } } });
  const named = (name: string) => ({ services: { [name]: { command: 'node api.mts' } } });
  const stores = { postgres: { secret: 'url' } };
  return [
    ...[
      ...Object.keys(SERVICE_KEYS).map((key) => ({ [key]: ' invalid' })),
      { command: undefined },
      { command: 'node api.mts && echo' },
      { port: 8080 },
      { image: 'registry.example/api:1', memory: '2Gi', maxInstances: 1 },
      ...[['one'], ['two'], ['six'], ['one', 'one']].map((subscribers) => ({ subscribers })),
      { subscribers: ['two'], alwaysOn: true, public: true },
      { subscribers: ['one'], public: true },
      { subscribers: ['one'], public: true, mount: '/a/b' },
      { mount: '/pubsub', alwaysOn: true },
      {
        env: { TEXT: '', COUNT: 1.5, FLAG: false, KEY: { secret: 'key' }, DATABASE_URL: 'url', OTEL_X: 'a' },
      },
      ...[null, ['a'], {}, { secret: 'a/b' }, { secret: 'a', version: 1 }].map((KEY) => ({ env: { KEY } })),
      ...['PORT', 'K_X', 'PUBSUB_EMULATOR_HOST', '1A', '*'].map((name) => ({ env: { [name]: 'a' } })),
    ].map(api),
    { ...api({ env: { DATABASE_URL: 'url' } }), stores },
    ...['one', 'google', 'desk-view', 'Api'].map(named),
    { ...named('six'), functions: { six: { kind: 'dedup', from: 'aaa', to: 'bbb' } } },
    {
      services: { api: { command: 'a', subscribers: ['one'] }, web: { command: 'a', subscribers: ['one'] } },
    },
    ...[true, {}, { users: [] }, { users: ['ana@example.com'] }, { users: ['user:ana@example.com'] }].map(
      (desk) => ({ desk }),
    ),
  ].map((sections) =>
    JSON.stringify({ project: 'my-shop', region: 'europe-west1', subscribers: SUBSCRIBERS, ...sections }),
  );
}

/** Returns the text of every generated config file, without duplicates. The text is JSON, which is also valid YAML. */
export const generateFiles = (): string[] => [
  ...new Set(
    [...singles(), ...pairs(), ...chains(), ...RULES.flatMap((rule) => [...casesOf(rule)])].map((chain) =>
      toFile(chain),
    ),
  ),
];
