/** The files of the page on containers, for the tests in this folder and for the workflow's job `compose`. */
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { blocksRunBy } from '../code-blocks.ts';
import { ROOT } from '../quotes.ts';

const [config = '', compose = '', override = ''] = blocksRunBy('docs/recipes/containers.md', import.meta.url);

export const CONFIG: string = config;
export const COMPOSE: string = compose.replace('<URL>', () => JSON.stringify(fileURLToPath(ROOT)));
export const COMPOSE_OVERRIDE: string = override;
export const DOCKERFILE: string = readFileSync(new URL('emulator/Dockerfile', ROOT), 'utf8');

/** The variables that the Compose file gives the app. */
export const APP_ENVIRONMENT: Readonly<Record<string, string>> = Object.fromEntries(
  [...COMPOSE.matchAll(/^ +([A-Z_]+): (\S+)/gm)].map(([, name = '', value = '']) => [name, value]),
);

/** Returns the arguments of the Dockerfile's entry point, or of its health check, without the program's name. */
export const imageArguments = (instruction: 'ENTRYPOINT' | 'CMD'): string[] =>
  (JSON.parse(new RegExp(`${instruction} (\\[.*)`).exec(DOCKERFILE)?.[1] ?? '') as string[]).slice(1);
