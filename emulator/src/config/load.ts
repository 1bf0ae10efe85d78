import { resolve } from 'node:path';
import { parseYamlOrJson, readText } from '../input/index.js';
import { CONFIG_FILE, type Config, type ConfigFile, withDefaults } from './config.ts';

/** Reads and validates a config file. Throws an error with one `FILE:LINE: PROBLEM` line for each problem. */
export function loadConfig(path: string = CONFIG_FILE): Config {
  const document = parseYamlOrJson(readText(path), path);
  return {
    ...withDefaults(document.value as ConfigFile),
    path: resolve(path),
    locate: (keys) => `${path}:${document.lineOf(keys)}`,
  };
}
