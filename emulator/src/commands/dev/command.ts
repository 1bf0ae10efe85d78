/** Finds a user's command on the PATH, and recognizes commands that watch files or run a build's output. */
import { readFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';

const WATCHER = /(?<![\w.-])(?:watch|--watch(?:-path)?|-w|nodemon|(?:ts-)?node-dev|tsnd)(?![\w./-])/;
/** npm reads its own flags up to `--`. pnpm and npx read theirs only before the name of the script or program. */
const WORKSPACE_FLAG = /(?<=\bnpm(?: +(?!-- )[^\s;&|"']+)*|\b(?:pnpm|npx)(?: +(?:run|-\S+))*) +-w\b/g;
/** nodemon runs a TypeScript file with ts-node. */
const REQUIRE_HOOK = /\b(?:ts-node(?![/-]esm)|tsnd|nodemon)\b/;
const BUILD_OUTPUT = /[\s/](?:dist|build|out|\.output|\.next)(?:[\s/]|$)|\bnext start\b/;

/** Prepends `node_modules/.bin` of the folder and of each parent, as npm does for a script. */
export function withPackageBins(folder: string, path: string | undefined): string {
  const parent = dirname(folder);
  const rest = parent === folder ? (path ?? '/usr/bin:/bin') : withPackageBins(parent, path);
  return join(folder, 'node_modules', '.bin') + delimiter + rest;
}

/** The results are guesses from the text of the command and of the package script that it names. */
export function classifyCommand(
  words: readonly string[],
  folder: string,
): Readonly<{ mayWatch: boolean; runsBuildOutput: boolean; mayHookRequire: boolean }> {
  const scripts = readScripts(folder);
  const text = [words.join(' '), ...words.flatMap((word) => scripts.get(word) ?? [])].join('\n');
  const hasBuild = ['build', 'gcp-build', 'compile'].some((name) => scripts.has(name));
  return {
    mayWatch: WATCHER.test(text.replaceAll(WORKSPACE_FLAG, '')),
    runsBuildOutput: hasBuild && BUILD_OUTPUT.test(text),
    mayHookRequire: REQUIRE_HOOK.test(text),
  };
}

function readScripts(folder: string): ReadonlyMap<string, string> {
  try {
    const { scripts = {} } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as {
      scripts?: Record<string, string>;
    };
    return new Map(Object.entries(scripts));
  } catch {
    // A service needs no package.json, and Node reports an invalid one.
    return new Map();
  }
}
