/** The local values of the services' secrets: from the shell, or else from the file `.env` beside the config file. */
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { parseEnv } from 'node:util';
import type { Config } from '../config-loader/index.ts';

function readEnvFile(config: Config): NodeJS.Dict<string> {
  try {
    return parseEnv(readFileSync(join(dirname(config.path), '.env'), 'utf8').replace(/^\uFEFF/, ''));
  } catch {
    return {};
  }
}

/** Returns only the declared secrets, because the file's other variables may point to production. */
export function readSecrets(config: Config, service: string): NodeJS.Dict<string> {
  const fileVariables = readEnvFile(config);
  return Object.fromEntries(
    Object.entries(config.services[service]?.env ?? {})
      .filter(([, value]) => typeof value !== 'string')
      .map(([variable]) => [variable, process.env[variable] ?? fileVariables[variable]]),
  );
}

/** Throws an error with one line for each secret that has no local value. */
export function assertSecretsAreSet(config: Config): void {
  const problems = Object.keys(config.services).flatMap((name) =>
    Object.entries(readSecrets(config, name))
      .filter(([, value]) => value === undefined)
      .map(
        ([variable]) =>
          `${config.locate(['services', name, 'env', variable])}: ${variable} of ${name} is a secret, and dev has no value for it. Add "${variable}=VALUE" to the file .env, or export it in your shell`,
      ),
  );
  if (problems.length > 0) throw new Error(problems.join('\n'));
}
