/** Reads a config file and the base file that it `extends`, and merges them. */
import { existsSync, readdirSync, statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { InputError, parseYamlOrJson, readBytes, toUtf8 } from '../../../shared/src/input/index.ts';
import type { Config, ConfigPath, ConfigProblem, Layer, Layers } from './config.ts';
import { formatConfigPath } from './validate-schema.ts';

const MAX_CONFIG_BYTES = 64 * 1_024;

const isMap = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

export const memberOf = (value: unknown, key: string | number): unknown =>
  isMap(value) && Object.hasOwn(value, key) ? value[key] : undefined;

function readLayer(path: string): Layer {
  const source = toUtf8(readBytes(path, { maxBytes: MAX_CONFIG_BYTES }), path).toString();
  const document = parseYamlOrJson(source, path);
  if (document.value === undefined)
    throw new InputError(path, undefined, 'the file is empty. Declare a function or a subscriber');
  return { ...document, path, source };
}

const extendsError = ({ path, lineOf }: Layer, problem: string): Error =>
  new InputError(path, lineOf(['extends']), problem);

/** Both files must be in one folder, so that a relative path and the packed project mean the same in both. */
function basePathOf(layer: Layer): string | undefined {
  const name = memberOf(layer.value, 'extends');
  if (name === undefined) return undefined;
  const fileName = typeof name === 'string' ? /^(?:\.[/\\])?([^/\\]+)$/.exec(name)?.[1] : undefined;
  if (fileName !== undefined) return join(dirname(layer.path), fileName);
  throw extendsError(layer, 'extends must name one file in the same folder, such as pubsub-guarantees.yaml');
}

export function readLayers(path: string, beforeBaseRead?: (path: string) => void): Layers {
  const own = readLayer(path);
  const basePath = basePathOf(own);
  if (basePath === undefined) return [own];
  beforeBaseRead?.(resolve(basePath));
  if (!existsSync(basePath)) throw extendsError(own, `there is no file ${basePath} to extend`);
  const base = readLayer(basePath);
  if (!isMap(base.value)) throw extendsError(own, `${basePath} is not a map of keys and values`);
  if (memberOf(base.value, 'extends') !== undefined)
    throw extendsError(
      own,
      `${basePath} has extends itself. There is one level, so extend a file without it`,
    );
  return [own, base];
}

/** Maps merge, null removes a key, and any other value replaces the base's value. */
export function mergeLayers([own, base]: Layers): Readonly<{ value: unknown; problems: ConfigProblem[] }> {
  const problems: ConfigProblem[] = [];
  function merge(inherited: unknown, changes: unknown, parent: ConfigPath): unknown {
    if (!isMap(changes)) return changes;
    // In a Map, `__proto__` is an ordinary key.
    const members = new Map(isMap(inherited) ? Object.entries(inherited) : []);
    for (const [key, change] of Object.entries(changes)) {
      const keys = [...parent, key];
      if (change !== null) members.set(key, merge(members.get(key), change, keys));
      else if (!members.delete(key)) {
        // If this were ignored, a misspelled removal would leave the base's setting in effect.
        const text = `${formatConfigPath(keys)} is null, but ${base?.path} has no such key to remove. Correct the name, or give it a value`;
        problems.push({ keys, text });
      }
    }
    return Object.fromEntries(members);
  }
  return { value: base === undefined ? own.value : merge(base.value, own.value, []), problems };
}

/** Returns the file that supplies a setting. A map that both files have belongs to the extending file. */
export function layerOf([own, base = own]: Layers, keys: ConfigPath): Layer {
  let [ownValue, baseValue] = [own.value, base.value];
  for (const key of keys) {
    if (!isMap(ownValue)) break;
    [ownValue, baseValue] = [memberOf(ownValue, key), memberOf(baseValue, key)];
  }
  return ownValue === undefined && baseValue !== undefined ? base : own;
}

/** Returns the absolute paths of the config files of all environments: the base, and each file that extends it. */
export function findEnvironmentFiles({ path, layers }: Config): string[] {
  const folder = dirname(path);
  const basePath = join(folder, basename(layers?.[1].path ?? path));
  const extendsBase = (file: string): boolean => {
    try {
      return statSync(file).isFile() && basePathOf(readLayer(file)) === basePath;
    } catch {
      // The folder also holds the files of other tools.
      return false;
    }
  };
  const names = readdirSync(folder).filter((name) => /\.(ya?ml|json)$/i.test(name));
  return [...new Set([path, basePath, ...names.map((name) => join(folder, name)).filter(extendsBase)])];
}
