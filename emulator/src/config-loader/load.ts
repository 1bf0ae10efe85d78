import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { InputError, parseYamlOrJson, readBytes, toUtf8 } from '../input/index.js';
import type { ConfigFile } from '../model/index.js';
import { CONFIG_FILE, type Config, type ConfigProblem, withDefaults } from './config.ts';
import { type LineProblem, portabilityProblems } from './portable-yaml.ts';
import { ruleProblems } from './rules.ts';
import { serviceProblems } from './service-rules.ts';
import { schemaProblems } from './validate-schema.ts';
import { wiringProblems } from './wiring.ts';

const MAX_CONFIG_BYTES = 64 * 1_024;
const MAX_REPORTED_PROBLEMS = 50;

/** Reads and validates a config file. Throws an error with one `FILE:LINE: PROBLEM` line for each problem. */
export function loadConfig(path: string = CONFIG_FILE): Config {
  if (path === CONFIG_FILE && !existsSync(path)) throw new InputError(path, undefined, explainMissingFile());
  const source = toUtf8(readBytes(path, { maxBytes: MAX_CONFIG_BYTES }), path).toString();
  const document = parseYamlOrJson(source, path);
  if (document.value === undefined)
    throw new InputError(path, undefined, 'the file is empty. Declare a function or a subscriber');
  const portabilityErrors = portabilityProblems(source, document.value);
  // Reports an unpaired surrogate before schema validation, because the validator cannot report errors for a key that
  // is not valid Unicode.
  if (/\\ud[89a-f]/i.test(JSON.stringify(document.value))) throwIfProblems(path, portabilityErrors);
  const schemaErrors = schemaProblems(document.value);
  const config: Config = {
    ...withDefaults(omitInvalidEntries(document.value, schemaErrors)),
    path: resolve(path),
    locate: (keys) => `${path}:${document.lineOf(keys)}`,
  };
  const subscriberNames = Object.keys((document.value as ConfigFile | null)?.subscribers ?? {});
  const otherErrors = [
    ...schemaErrors,
    ...ruleProblems(config),
    ...wiringProblems(config),
    ...serviceProblems(config, subscriberNames),
  ]
    .map(({ keys, text }) => ({ line: document.lineOf(keys), text }))
    // If a line has YAML that Terraform would read differently, its other errors are omitted, because that YAML usually
    // causes them.
    .filter(({ line }) => !portabilityErrors.some((problem) => problem.line === line));
  throwIfProblems(path, [...portabilityErrors, ...otherErrors]);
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
    else Reflect.deleteProperty(validSections[section] ?? {}, entry);
  }
  return validSections;
}

function throwIfProblems(path: string, problems: readonly LineProblem[]): void {
  const sortedProblems = problems.toSorted((left, right) => left.line - right.line);
  const lines = [...new Set(sortedProblems.map(({ line, text }) => `${path}:${line}: ${text}`))];
  if (lines.length === 0) return;
  const overflowNote =
    lines.length > MAX_REPORTED_PROBLEMS ? [`and ${lines.length - MAX_REPORTED_PROBLEMS} more problems`] : [];
  throw new Error([...lines.slice(0, MAX_REPORTED_PROBLEMS), ...overflowNote].join('\n'));
}
