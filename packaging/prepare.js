/**
 * Builds the root package when it is installed from a git URL. npm runs `prepare` for that, and pnpm runs `prepack`.
 * This file is JavaScript because it may run before the pinned Node is installed.
 */
import { execSync } from 'node:child_process';
import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { join, sep } from 'node:path';

const root = process.cwd();
const { INIT_CWD = root, npm_lifecycle_event: script } = process.env;
const run = (command) => execSync(command, { stdio: 'inherit' });

// `npm ci` in a clone also runs `prepare`, and a clone needs no build.
const isStartedInside = join(realpathSync(INIT_CWD), sep).startsWith(join(root, sep));

/** npm hides this script's output, and prints its own EBADENGINE warning before the build. */
function warnIfNodeIsTooOld() {
  // This script may run on the pinned Node, but the package manager runs on the user's.
  const version = /\bnode\/v(\S+)/.exec(process.env.npm_config_user_agent)?.[1] ?? process.versions.node;
  const oldest = JSON.parse(readFileSync('package.json', 'utf8')).engines.node.replace('>=', '');
  if (parseInt(version, 10) >= parseInt(oldest, 10)) return;
  process.stderr.write(`warning: pubsub-guarantees needs Node ${oldest} or later, and will not run on Node ${version}.\n`);
}

if (script === 'prepack' || !isStartedInside) {
  warnIfNodeIsTooOld();
  // With NODE_ENV=production, pnpm leaves out the development dependencies.
  if (!existsSync('node_modules/typescript')) run('npm install --include=dev --no-save');
  run('npm run build:git');
}
