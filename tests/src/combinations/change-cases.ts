/** Generates the edits of the Change property: each key of the config model is added, changed and removed. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Config, loadConfig } from '../../../deploy/src/config/index.ts';
import {
  type Edit,
  flattenKeys,
  FORMATS,
  FUNCTION_KEYS,
  type Key,
  SUBSCRIBER_KEYS,
} from '#shared/config/index.ts';
import { sampleOf } from './samples.ts';

export type ConfigEdit = Readonly<{ name: string; path: string; edit: Edit; before: Config; after: Config }>;
type Entry = Readonly<Record<string, unknown>>;

export const CONSUMER = 'reader';

const ROUTE = { from: 'source', to: 'target' };
/** The consumers that are edited. Together they store every kind of work. */
const BASES: Readonly<Record<string, Entry>> = {
  plain: { topic: 'source' },
  later: { topic: 'source', later: true, once: true },
  inOrder: { topic: 'source', inOrder: true },
  dedup: { kind: 'dedup', ...ROUTE },
  delay: { kind: 'delay', ...ROUTE },
  pipeline: { kind: 'pipeline', ...ROUTE },
};

const KEYS = new Map([...flattenKeys(FUNCTION_KEYS), ...flattenKeys(SUBSCRIBER_KEYS)]);
/** The simulation has one store and no relay. Of the variables, it edits the choices about streams and schedules. */
const PATHS = [...KEYS].flatMap(([path, { format }]) => {
  const isSubscriberKey =
    (path.split('.')[0] ?? '') in SUBSCRIBER_KEYS &&
    !['topic', 'subscription', 'existing', 'store', 'select'].includes(path);
  return isSubscriberKey || (/^env\.(ORDER|DELAY)_/.test(path) && format?.enum) ? [path] : [];
});

function firstValue(path: string): unknown {
  const { keys, format, default: standard } = KEYS.get(path) ?? assert.fail(path);
  if (standard === false || format === FORMATS.flag) return true;
  if (keys) return requiredValues(path);
  if (path.startsWith('env.')) return format?.enum?.at(-1);
  // No fault delays a message for this long.
  return path === 'expire.after' ? '1h' : sampleOf(path, 'body');
}

const requiredValues = (parent: string): Entry =>
  Object.fromEntries(
    Object.entries(KEYS.get(parent)?.keys ?? {}).flatMap(([name, { required }]) =>
      required ? [[name, firstValue(`${parent}.${name}`)]] : [],
    ),
  );

/** Returns undefined for a flag or a mapping. */
function secondValue({ format }: Key, value: unknown): unknown {
  if (format?.enum) return format.enum.findLast((each) => each !== value);
  if (Array.isArray(value)) return value.slice(1);
  if (typeof value === 'number') return value + 1;
  if (typeof value !== 'string') return undefined;
  if (format === FORMATS.filter) return `NOT ${value}`;
  return value.replace('body:', 'body:/other').replace(/^\d+/, (count) => String(2 * Number(count)));
}

function withValue(base: Entry, path: string, value: unknown): Entry {
  const [parent = '', name] = path.split('.');
  if (name === undefined) return { ...base, [parent]: value };
  const selector = path === 'select.onMissing' && { dedupId: firstValue('select.dedupId') };
  const mapping = { ...requiredValues(parent), ...selector, ...(value !== undefined && { [name]: value }) };
  return Object.keys(mapping).length === 0 ? base : { ...base, [parent]: mapping };
}

/** Returns undefined if the loader rejects the consumer. */
function tryLoad(file: string, entry: Entry): Config | undefined {
  writeFileSync(
    file,
    JSON.stringify({ ['kind' in entry ? 'functions' : 'subscribers']: { [CONSUMER]: entry } }),
  );
  try {
    return loadConfig(file);
  } catch {
    return undefined;
  }
}

function editsOf(file: string, baseName: string, base: Entry, path: string): readonly ConfigEdit[] {
  const key = KEYS.get(path) ?? assert.fail(path);
  const load = (value: unknown) => tryLoad(file, withValue(base, path, value));
  const set = load(firstValue(path));
  if (set === undefined) return [];
  const otherValue = secondValue(key, firstValue(path));
  const unset = key.required ? undefined : load(undefined);
  const changed = otherValue === undefined ? undefined : load(otherValue);
  const edits = [
    ['add', unset, set],
    ['change', set, changed],
    ['remove', set, unset],
  ] as const;
  return edits.flatMap(([edit, before, after]) =>
    before && after ? [{ name: `${baseName}: ${edit} ${path}`, path, edit, before, after }] : [],
  );
}

/** Throws if a key has no valid edit. */
export function generateEdits(): readonly ConfigEdit[] {
  const folder = mkdtempSync(join(tmpdir(), 'changes-'));
  try {
    return PATHS.flatMap((path) => {
      const edits = Object.entries(BASES).flatMap(([name, base]) =>
        editsOf(join(folder, 'config.json'), name, base, path),
      );
      if (edits.length === 0) throw new Error(`No consumer in BASES accepts ${path}.`);
      return edits;
    });
  } finally {
    rmSync(folder, { recursive: true });
  }
}
