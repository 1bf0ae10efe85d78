/**
 * Generates the test cases from the config file's schema. A case is either one consumer with a pair of options, or a
 * function followed by a subscriber with one option each. Keys that an option requires are added automatically.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { deriveTopology, loadConfig, type Topology } from '../../../deploy/src/config/index.ts';
import {
  CHAIN_LOSS_RULES,
  CHAIN_WARNINGS,
  DEDUPLICATING_KINDS,
  COMBINATION_RULES,
  DELAYING_KINDS,
  evaluateChain,
  evaluateRules,
  type FileSubscriber,
  flattenKeys,
  FORWARDING_KINDS,
  ORDERING_KINDS,
  LOSS_RULES,
  parseCondition,
  POLICIES,
  SUBSCRIBER_KEYS,
  usesQueue,
} from '#shared/config/index.ts';
import { sampleOf, type SelectorStyle } from './samples.ts';

type Entry = Omit<FileSubscriber, 'topic'>;

/** A function or a subscriber. A function's kind sets `once`, `inOrder` and `later`. Resource names are IDs. */
export type Consumer = Entry &
  Readonly<{
    name: string;
    from: string;
    /** Only a function has a target topic. */
    to?: string;
    deadLetterTopic: string;
    subscriptions: readonly string[];
  }>;

/** One config file to test. `consumers` is in the order in which a message passes through them. */
export type Case = Readonly<{
  name: string;
  file: object;
  topology: Topology;
  consumers: readonly Consumer[];
  style: SelectorStyle;
}>;

const KEYS = new Map(flattenKeys(SUBSCRIBER_KEYS));
const isFlag = (path: string): boolean => [KEYS.get(path)?.format?.type].flat().includes('boolean');
const parentOf = (path: string): string => path.split('.')[0] ?? path;
const requiredKeysOf = (path: string): readonly string[] =>
  [...KEYS].flatMap(([each, { required }]) => (required && parentOf(each) === path ? [each] : []));

/**
 * The paths of all optional config keys. A mapping is listed only if it has required keys or is also a flag. Choosing the mapping sets
 * those keys. `store` is left out, because it only selects an adapter, and every adapter passes the same contract suite.
 * `subscription` only names a resource.
 */
const OPTIONS = [...KEYS].flatMap(([path, { keys, required }]) =>
  required ||
  ['store', 'subscription', 'existing'].includes(path) ||
  (keys && !isFlag(path) && requiredKeysOf(path).length === 0)
    ? []
    : [path],
);

function optionsOf(kind: string): readonly string[] {
  if (kind === 'subscriber') return OPTIONS;
  const applies = (path: string): boolean => KEYS.get(path)?.kinds?.some((each) => each === kind) ?? true;
  const isPolicy = (path: string): boolean => parentOf(path) in POLICIES && applies(parentOf(path));
  return OPTIONS.filter((path) => (path === 'filter' || isPolicy(path)) && applies(path));
}

/** These only tune a stage, so they are tested in pairs but not in chains. */
const TUNING = ['once.retention', 'inbox.retention', 'latest.retention', 'throttle.key', 'throttle.burst'];

function entryOf(options: readonly string[], style: SelectorStyle = 'body'): Entry {
  const entry: Record<string, unknown> = {};
  for (const path of options.flatMap((option) => [...requiredKeysOf(parentOf(option)), option])) {
    const [name = '', key] = path.split('.');
    if (key !== undefined) entry[name] = { ...(entry[name] as object), [key]: sampleOf(path, style) };
    else if (isFlag(name)) entry[name] = true;
    else if (KEYS.get(name)?.keys === undefined) entry[name] = sampleOf(path, style);
  }
  return entry;
}

type Choice = Readonly<{ kind: string; options: readonly string[] }>;

/**
 * Adds the options that the `wanted` options depend on. A nested key needs its parent mapping. A combination rule can
 * require another option, as `select.dedupId` requires `once`.
 */
function choose(kind: string, wanted: readonly string[]): Choice {
  const options = OPTIONS.filter((option) => wanted.some((path) => [path, parentOf(path)].includes(option)));
  const consumer = { kind, ...entryOf(options) };
  const missing = COMBINATION_RULES.filter((rule) => evaluateRules([rule], consumer).length > 0)
    .flatMap(({ unless = [] }) => unless.slice(0, 1).map((condition) => parseCondition(condition).path))
    .filter((path) => !wanted.includes(path));
  return missing.length === 0 ? { kind, options } : choose(kind, [...options, ...missing]);
}

/** Returns every subset of up to `size` items. */
const subsets = (items: readonly string[], size: number): readonly (readonly string[])[] => [
  [],
  ...items.flatMap((item, index) =>
    size === 0 ? [] : subsets(items.slice(index + 1), size - 1).map((rest) => [item, ...rest]),
  ),
];

/**
 * Chooses the options of a subscriber that reads a function's output. After an ordering function, the config loader
 * requires an option that keeps the order or gives it up.
 */
function behind(kind: string, options: readonly string[]): Choice {
  const isOrdered = ORDERING_KINDS.some((each) => each === kind);
  const choicesOfOrder = ['orderingKeys', 'debounce', 'latest', 'retry', 'throttle'];
  const needsOrder = isOrdered && !options.some((option) => choicesOfOrder.includes(parentOf(option)));
  const remedy = options.includes('filter') ? 'orderingKeys' : 'inOrder';
  return choose('subscriber', needsOrder ? [...options, remedy] : options);
}

function* choices(): Generator<readonly Choice[]> {
  for (const kind of ['subscriber', ...FORWARDING_KINDS])
    for (const options of subsets(optionsOf(kind), 2)) yield [choose(kind, options)];
  // Top-level options are also combined in threes, for example `once`, `debounce` and `latest`.
  const stages = OPTIONS.filter((option) => option === parentOf(option));
  for (const options of subsets(stages, 3)) yield [choose('subscriber', options)];
  const links = (kind: string) =>
    subsets(
      optionsOf(kind).filter((option) => !TUNING.includes(option)),
      1,
    );
  for (const kind of FORWARDING_KINDS) {
    for (const first of links(kind))
      for (const second of links('subscriber')) yield [choose(kind, first), behind(kind, second)];
  }
}

const nameOf = (chain: readonly Choice[]): string =>
  chain.map(({ kind, options }) => `${kind}(${options.join(' ')})`).join(' > ');

/** Spreads the styles over the cases. A constant is never missing, and would apply twice in a chain. */
function styleOf(name: string): SelectorStyle {
  const keyStyle = / > |select\.onMissing/.test(name) ? 'key' : 'constant';
  return (['body', 'fallback', keyStyle] as const)[crc32(name) % 3] ?? 'body';
}

function fileOf(chain: readonly Choice[], style: SelectorStyle): object {
  const isDelayedBehind = usesQueue(entryOf(chain[1]?.options ?? []));
  // The traffic has unnumbered messages, and delays that only the subscriber applies.
  const envOf = (kind: string): object =>
    kind === 'fifo' || (kind === 'dedup' && isDelayedBehind) ? { env: { STRICT_ATTRIBUTES: 'off' } } : {};
  const sections = chain.map(({ kind, options }, index) =>
    kind === 'subscriber'
      ? { subscribers: { reader: { topic: index === 0 ? 'source' : 'target', ...entryOf(options, style) } } }
      : {
          functions: {
            relay: { kind, from: 'source', to: 'target', ...envOf(kind), ...entryOf(options, style) },
          },
        },
  );
  return Object.assign({ desk: true }, ...sections);
}

function consumersOf(
  { functions, subscribers }: Topology,
  [first]: readonly Choice[],
  style: SelectorStyle,
): readonly Consumer[] {
  return [
    ...functions.map(({ name, kind, from, subscription, returnTopic = '', deadLetterTopic }) => ({
      ...entryOf(first?.options ?? [], style),
      once: DEDUPLICATING_KINDS.includes(kind),
      inOrder: ORDERING_KINDS.includes(kind),
      later: DELAYING_KINDS.includes(kind),
      name,
      from,
      to: 'target',
      deadLetterTopic,
      subscriptions: [subscription, returnTopic],
    })),
    ...Object.entries(subscribers).map(([name, entry]) => ({
      ...entry,
      name,
      from: entry.topic,
      subscriptions: [entry.subscription, entry.returnSubscription],
    })),
  ];
}

function isLossy(chain: readonly Choice[]): boolean {
  const consumers = chain.map(({ kind, options }) => ({ kind, ...entryOf(options) }));
  if (consumers.some((consumer) => evaluateRules(LOSS_RULES, consumer).length > 0)) return true;
  const [first, second] = consumers;
  if (first === undefined || second === undefined) return false;
  const findings = evaluateChain([...CHAIN_LOSS_RULES, ...CHAIN_WARNINGS], '', second, { first });
  // Behind an ordering function, some consumers lose only the order, which no invariant expects of them.
  return findings.some(({ text }) => !text.includes('loses the order'));
}

/** Loads the content of a config file. Throws the loader's error. */
export function topologyOf(file: object): Topology {
  const folder = mkdtempSync(join(tmpdir(), 'combinations-'));
  const path = join(folder, 'pubsub-guarantees.json');
  try {
    writeFileSync(path, JSON.stringify(file));
    return deriveTopology(loadConfig(path));
  } finally {
    rmSync(folder, { recursive: true });
  }
}

export type Cases = Readonly<{
  accepted: readonly Case[];
  /** `checkConfig` rejects these, or `configWarnings` names their risk. */
  lossy: readonly Case[];
  rejected: readonly string[];
}>;

/** Loads the config file of each case whose name passes `isWanted`. `rejected` contains the loader's errors. */
export function generateCases(isWanted: (name: string) => boolean = () => true): Cases {
  const cases = { accepted: [] as Case[], lossy: [] as Case[], rejected: [] as string[] };
  for (const [name, chain] of new Map(Array.from(choices(), (each) => [nameOf(each), each]))) {
    if (!isWanted(name)) continue;
    const style = styleOf(name);
    const file = fileOf(chain, style);
    let topology: Topology;
    try {
      topology = topologyOf(file);
    } catch (error) {
      cases.rejected.push(`${name}: ${String(error)}`);
      continue;
    }
    const chosen = { name, file, topology, style, consumers: consumersOf(topology, chain, style) };
    cases[isLossy(chain) ? 'lossy' : 'accepted'].push(chosen);
  }
  return cases;
}
