/** The YAML library, loaded for the first file that needs it: most stacks read none, and start sooner without it. */
import { createRequire } from 'node:module';
import type * as Yaml from 'yaml';

export const loadYaml = (): typeof Yaml => createRequire(import.meta.url)('yaml') as typeof Yaml;
