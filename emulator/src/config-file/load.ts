import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { InputError, parseYamlOrJson, readBytes, toUtf8 } from '../input/index.js';
import type { ConfigFile } from '../model/index.js';
import { CONFIG_FILE, type Config, type Problem, withDefaults } from './config.ts';
import { type LineProblem, portabilityProblems } from './portable-yaml.ts';
import { ruleProblems } from './rules.ts';
import { shapeProblems } from './shape.ts';
import { wiringProblems } from './wiring.ts';

const MAX_BYTES = 64 * 1_024;
const MAX_REPORTED = 50;

/** Reads and validates a config file. Throws an error with one `FILE:LINE: PROBLEM` line for each problem. */
export function loadConfig(path: string = CONFIG_FILE): Config {
  if (path === CONFIG_FILE && !existsSync(path)) throw new InputError(path, undefined, explainMissingFile());
  const source = toUtf8(readBytes(path, { maxBytes: MAX_BYTES }), path).toString();
  const document = parseYamlOrJson(source, path);
  if (document.value === undefined)
    throw new InputError(path, undefined, 'the file is empty. Declare a function or a subscriber');
  const unportable = portabilityProblems(source, document.value);
  // The validator cannot report on a key that is not valid Unicode.
  if (/\\ud[89a-f]/i.test(JSON.stringify(document.value))) rejectLines(path, unportable);
  const misshapen = shapeProblems(document.value);
  const config: Config = {
    ...withDefaults(validPart(document.value, misshapen)),
    path: resolve(path),
    locate: (keys) => `${path}:${document.lineOf(keys)}`,
  };
  const others = [...misshapen, ...ruleProblems(config), ...wiringProblems(config)]
    .map(({ keys, text }) => ({ line: document.lineOf(keys), text }))
    // A second error on a line with a portability problem is usually a consequence of that problem.
    .filter(({ line }) => !unportable.some((problem) => problem.line === line));
  rejectLines(path, [...unportable, ...others]);
  return config;
}

function explainMissingFile(): string {
  const similar = CONFIG_FILE.replace(/yaml$/, 'yml');
  const advice = existsSync(similar)
    ? `Rename ${similar}`
    : 'Run "pubsub-guarantees init", or pass --config FILE';
  return `no such file in ${process.cwd()}. ${advice}`;
}

/** Omits each section or entry that the schema rejects, so that the remaining checks can run on the rest. */
function validPart(file: unknown, problems: readonly Problem[]): ConfigFile {
  if (problems.some(({ keys }) => keys.length === 0)) return {};
  const valid = structuredClone(file) as Record<string, Record<string, unknown> | undefined>;
  for (const [section = '', entry] of problems.map(({ keys }) => keys)) {
    if (entry === undefined) Reflect.deleteProperty(valid, section);
    else Reflect.deleteProperty(valid[section] ?? {}, entry);
  }
  return valid;
}

function rejectLines(path: string, problems: readonly LineProblem[]): void {
  const sorted = problems.toSorted((left, right) => left.line - right.line);
  const lines = [...new Set(sorted.map(({ line, text }) => `${path}:${line}: ${text}`))];
  if (lines.length === 0) return;
  const more = lines.length > MAX_REPORTED ? [`and ${lines.length - MAX_REPORTED} more problems`] : [];
  throw new Error([...lines.slice(0, MAX_REPORTED), ...more].join('\n'));
}
