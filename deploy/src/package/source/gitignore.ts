/** Applies the `.gitignore` files of a folder and its ancestors. It needs neither Git nor a repository. */
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join, relative, sep } from 'node:path';
import ignore, { type Ignore } from 'ignore';

/** The rules of each `.gitignore` file, innermost first. `folder` is the file's absolute folder. */
export type IgnoreRules = readonly Readonly<{ folder: string; matcher: Ignore }>[];

export const createMatcher = (): Ignore => ignore({ ignorecase: false, allowRelativePaths: true });

/** Returns the path that the patterns of an ignore file in `folder` are compared with. */
export const patternPath = (folder: string, path: string, isFolder: boolean): string =>
  relative(folder, path).replaceAll(sep, '/') + (isFolder ? '/' : '');

/** `path` is absolute. The innermost file with a matching rule decides. */
export function isIgnored(rules: IgnoreRules, path: string, isFolder: boolean): boolean {
  for (const { folder, matcher } of rules) {
    const { ignored, unignored } = matcher.test(patternPath(folder, path, isFolder));
    if (ignored || unignored) return ignored;
  }
  return false;
}

/** Returns the rules for the entries of `folder`, which is not ignored itself. */
export function rulesInside(folder: string, outerRules: IgnoreRules): IgnoreRules {
  // If an inner file has included this folder again, an outer rule for the folder must not hide its entries.
  const rules = outerRules.map((outer) => {
    const path = patternPath(outer.folder, folder, true);
    if (!outer.matcher.ignores(path)) return outer;
    const exception = `!/${path.replaceAll(/[\\*?[\]]/g, '\\$&')}`;
    return { ...outer, matcher: createMatcher().add(outer.matcher).add(exception) };
  });
  const file = join(folder, '.gitignore');
  if (!existsSync(file)) return rules;
  return [{ folder, matcher: createMatcher().add(readFileSync(file, 'utf8')) }, ...rules];
}

/** Returns the rules that the surrounding repository has for a project, or none if it ignores the whole project. */
export function inheritedRules(project: string): IgnoreRules {
  const ancestors: string[] = [];
  for (let folder = project; !existsSync(join(folder, '.git')); folder = dirname(folder)) {
    if (dirname(folder) === folder) return [];
    ancestors.unshift(dirname(folder));
  }
  const rules = ancestors.reduce<IgnoreRules>((outer, folder) => rulesInside(folder, outer), []);
  return isIgnored(rules, project, true) ? [] : rules;
}

/** Whether a rule excludes the folder at an archive path, or one of its parents. */
export function isIgnoredFolder(root: string, path: string): boolean {
  let [folder, rules] = [root, inheritedRules(root)];
  for (const name of path.split('/')) {
    rules = rulesInside(folder, rules);
    folder = join(folder, name);
    if (isIgnored(rules, folder, true)) return true;
  }
  return false;
}
