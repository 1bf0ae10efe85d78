import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { InputError } from '../../../shared/src/input/index.ts';
import { type ConfigFile, DECLARABLE_STORES } from '../../../shared/src/config/index.ts';
import { CONFIG_FILE, type Config, type ConfigPath, type ConfigProblem, withDefaults } from './config.ts';
import { layerOf, mergeLayers, readLayers } from './layers.ts';
import { type LineProblem, portabilityProblems } from './portable-yaml.ts';
import { ruleProblems } from './rules.ts';
import { serviceProblems } from './service-rules.ts';
import { schemaProblems } from './validate-schema.ts';
import { findUnfedSubscriptions, findUnsweptTopics, wiringProblems } from './wiring.ts';

type Place = Readonly<{ file: string; line: number }>;

const MAX_REPORTED_PROBLEMS = 50;

/**
 * Reads and validates a config file. Throws an error with one `FILE:LINE: PROBLEM` line for each problem. `beforeRead`
 * receives the absolute path of the file and then of its base, even if that file turns out to be missing or invalid.
 */
export function loadConfig(path: string = CONFIG_FILE, beforeRead?: (path: string) => void): Config {
  beforeRead?.(resolve(path));
  if (path === CONFIG_FILE && !existsSync(path)) throw new InputError(path, undefined, explainMissingFile());
  const layers = readLayers(path, beforeRead);
  const { value, problems: mergeErrors } = mergeLayers(layers);
  const placeOf = (keys: ConfigPath): Place => {
    const layer = layerOf(layers, keys);
    return { file: layer.path, line: layer.lineOf(keys) };
  };
  const portabilityErrors = layers.flatMap((layer) =>
    portabilityProblems(layer.source, layer.value, layer !== layers.at(-1)).map(({ line, text }) => ({
      file: layer.path,
      line,
      text,
    })),
  );
  // Reports an unpaired surrogate before schema validation, because the validator cannot report errors for a key that
  // is not valid Unicode.
  if (/\\ud[89a-f]/i.test(JSON.stringify(value))) throwIfProblems(portabilityErrors);
  const schemaErrors = schemaProblems(value);
  const validFile = omitInvalidEntries(value, schemaErrors);
  const config: Config = {
    ...withDefaults(validFile),
    path: resolve(path),
    locate: (keys) => formatPlace(placeOf(keys)),
    ...(layers.length === 2 && { layers }),
  };
  const subscriberNames = Object.keys((value as ConfigFile | null)?.subscribers ?? {});
  const otherErrors = [
    ...mergeErrors,
    ...schemaErrors,
    ...ruleProblems(config),
    ...wiringProblems(config),
    // `config` omits each invalid function and topic, so a correct subscription would appear to have no publisher.
    ...(schemaErrors.length === 0 ? [...findUnfedSubscriptions(config), ...findUnsweptTopics(config)] : []),
    ...serviceProblems(config, subscriberNames),
  ]
    .map(({ keys, text }) => ({ ...placeOf(keys), text }))
    // If a line has YAML that Terraform would read differently, its other errors are omitted, because that YAML usually
    // causes them.
    .filter(
      ({ file, line }) =>
        !portabilityErrors.some((problem) => problem.file === file && problem.line === line),
    );
  throwIfProblems([...portabilityErrors, ...otherErrors]);
  return config;
}

function explainMissingFile(): string {
  const ymlFile = CONFIG_FILE.replace(/yaml$/, 'yml');
  const advice = existsSync(ymlFile)
    ? `Rename ${ymlFile}`
    : 'Run "pubsub-guarantees init", or pass --config FILE';
  return `no such file in ${process.cwd()}. ${advice}`;
}

/** Omits each section or entry that the schema rejects, so that the remaining checks can run on the rest. */
function omitInvalidEntries(file: unknown, problems: readonly ConfigProblem[]): ConfigFile {
  if (problems.some(({ keys }) => keys.length === 0)) return {};
  const validSections = structuredClone(file) as Record<string, Record<string, unknown> | undefined>;
  for (const [section = '', entry] of problems.map(({ keys }) => keys)) {
    if (entry === undefined) Reflect.deleteProperty(validSections, section);
    // The store stays declared, because its consumers would otherwise be reported too.
    else if (section === 'stores' && DECLARABLE_STORES.some((store) => store === entry))
      Reflect.set(validSections[section] ?? {}, entry, {});
    else Reflect.deleteProperty(validSections[section] ?? {}, entry);
  }
  return validSections;
}

const formatPlace = ({ file, line }: Place): string => `${file}:${line}`;

function throwIfProblems(problems: readonly (Place & LineProblem)[]): void {
  const sortedProblems = problems.toSorted((a, b) => a.file.localeCompare(b.file) || a.line - b.line);
  const lines = [...new Set(sortedProblems.map((problem) => `${formatPlace(problem)}: ${problem.text}`))];
  if (lines.length === 0) return;
  const overflowNote =
    lines.length > MAX_REPORTED_PROBLEMS ? [`and ${lines.length - MAX_REPORTED_PROBLEMS} more problems`] : [];
  throw new Error([...lines.slice(0, MAX_REPORTED_PROBLEMS), ...overflowNote].join('\n'));
}
