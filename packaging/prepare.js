/**
 * Builds the root package when it is installed from a git URL. npm runs `prepare` for that, and pnpm runs `prepack`.
 * This file is JavaScript because it may run before the pinned Node is installed.
 */
import { execSync } from 'node:child_process';
import { existsSync, realpathSync } from 'node:fs';
import { join, sep } from 'node:path';

const root = process.cwd();
const { INIT_CWD = root, npm_lifecycle_event: script } = process.env;
const run = (command) => execSync(command, { stdio: 'inherit' });

// `npm ci` in a clone also runs `prepare`, and a clone needs no build.
const isStartedInside = join(realpathSync(INIT_CWD), sep).startsWith(join(root, sep));

if (script === 'prepack' || !isStartedInside) {
  // With NODE_ENV=production, pnpm leaves out the development dependencies.
  if (!existsSync('node_modules/typescript')) run('npm install --include=dev --no-save');
  run('npm run build:git');
}
