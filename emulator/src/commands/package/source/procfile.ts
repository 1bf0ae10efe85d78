/** Turns the services' commands into a Procfile, from which Google's build creates one entry point for each. */
import { existsSync } from 'node:fs';
import { join, posix } from 'node:path';
import { commandWords, type Config } from '../../../config-loader/index.ts';
import { shellWord } from '../../../input/index.js';
import type { Manifest } from './dependencies.ts';
import type { ProjectFiles } from './project-files.ts';
import type { ArchiveEntry } from './tarball.ts';

const SCRIPT = /^[^-].*\.([cm]?[jt]sx?|sh)$/;

/** `commands` has the command of each service, and is not empty. */
export function createProcfile(commands: Readonly<Record<string, string>>): ArchiveEntry {
  // The build runs each line with Bash. With `exec`, the program receives SIGTERM itself.
  const toLine = (name: string, command: string): string =>
    `${name}: exec ${commandWords(command).map(shellWord).join(' ')}\n`;
  // The build fails without a process named `web`.
  const processes = { web: Object.values(commands)[0] ?? '', ...commands };
  // Google's parser rejects hyphens. The `stack` module derives the same names.
  const lines = Object.entries(processes).map(([name, command]) =>
    toLine(name.replaceAll('-', '_'), command),
  );
  return { content: Buffer.from(lines.join('')) };
}

/** Throws if a service's command names a file that the image will lack. Cloud Run would report it only after the build. */
export function checkCommand(
  config: Config,
  service: string,
  { root, manifest, files }: Readonly<{ root: string; manifest: Manifest; files: ProjectFiles }>,
): void {
  const words = commandWords(config.services[service]?.command ?? '');
  const fail = (problem: string): never => {
    throw new Error(
      `${config.locate(['services', service, 'command'])}: the command of ${service} ${problem}`,
    );
  };
  if (words.some((word) => /^--env-file(=|$)/.test(word))) {
    fail(
      'uses --env-file, but .env files are never uploaded. Use --env-file-if-exists, and set the variables under `env`.',
    );
  }
  const hasBuildScript = Boolean(manifest.scripts?.['gcp-build'] ?? manifest.scripts?.['build']);
  const paths = words
    .filter((word, index) => SCRIPT.test(word) || (index === 0 && /^[^/].*\//.test(word)))
    .map((word) => posix.normalize(word));
  for (const path of paths) {
    const isUnder = (other: string): boolean => `${path}/`.startsWith(`${other}/`);
    if (/^(\.\.)?\//.test(path)) fail(`needs ${path}. Use a relative path in the config file's folder.`);
    if (files.withheld.some(isUnder)) {
      fail(
        `needs ${path}, which is not uploaded, because it may hold a secret or links outside the project.`,
      );
    }
    // The path may lead through a link to a folder.
    if (isUnder('node_modules') || [...files.entries.keys()].some(isUnder)) continue;
    if (hasBuildScript && !/\.[cm]?tsx?$/.test(path)) continue;
    fail(
      existsSync(join(root, path))
        ? `needs ${path}, which .gitignore excludes from the upload. Stop ignoring it, or create it in the "build" script of package.json.`
        : `needs ${path}, which does not exist.`,
    );
  }
}
