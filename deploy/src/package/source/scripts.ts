/** Finds the scripts and the packages that a command uses. It compares words, and does not parse shell syntax. */
import { existsSync, readFileSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { lockedPath } from '../locked-path.ts';
import { allDependencies, type Manifest, readJson } from './dependencies.ts';
import type { Project } from './project.ts';

const SCRIPT_RUNNER = /^(p?npm|yarn|turbo|run-[sp]|npm-run-all|--run)$/;

export const wordsOf = (script: string): string[] => script.split(/[\s;&|()=`'"]+/);

/** Returns a command, followed by the package scripts and the shell files that it runs from `folder`. */
export function expandCommand({ root, manifests }: Project, folder: string, command: string): string {
  // The loop also visits the scripts that it adds.
  const scripts = new Set([command]);
  for (const script of scripts) {
    const words = wordsOf(script);
    const runsScripts = words.some((word) => SCRIPT_RUNNER.test(word));
    for (const [path, { name = path, scripts: own = {} }] of runsScripts ? manifests : []) {
      // An option such as `--workspace api` selects another package.
      if (path !== folder && !words.includes(name) && !words.includes(path)) continue;
      for (const [key, text] of Object.entries(own))
        if (words.includes(key) || words.includes(key.replace(/^(pre|post)/, ''))) scripts.add(text);
    }
    for (const file of words.filter((word) => word.endsWith('.sh')).map((word) => join(root, folder, word)))
      if (existsSync(file) && statSync(file).isFile())
        scripts.add(readFileSync(file, 'utf8').replaceAll(/^\s*#.*/gm, ''));
  }
  return [...scripts].join('\n');
}

/** Returns the dependencies that a script names as a program or as a module, such as `tsx` in `--import=tsx/esm`. */
export function findUsedPackages(
  { root, manager, manifests, lock: { packages = {} } }: Project,
  script: string,
): readonly Readonly<{ name: string; isPruned: boolean }>[] {
  const words = wordsOf(script).map((word) => word.replace(/^.*node_modules\/(\.bin\/)?/, ''));
  return [...manifests].flatMap(([folder, manifest]) =>
    Object.keys(allDependencies(manifest)).flatMap((name) => {
      const entry = manager === 'npm' ? packages[lockedPath(packages, folder, name) ?? name] : undefined;
      const locked = entry?.link === true ? packages[entry.resolved ?? name] : entry;
      const installed = [folder, '']
        .map((each) => join(root, each, 'node_modules', name, 'package.json'))
        .find(existsSync);
      const { bin }: Manifest = locked ?? (installed === undefined ? {} : readJson(installed));
      const programs = typeof bin === 'string' ? [basename(name)] : Object.keys(bin ?? {});
      if (!words.some((word) => programs.includes(word) || `${word}/`.startsWith(`${name}/`))) return [];
      // The image has its own Node and package manager.
      if (['node', 'npm', manager].includes(name)) return [];
      return [{ name, isPruned: locked ? locked.dev === true : manifest.dependencies?.[name] === undefined }];
    }),
  );
}
