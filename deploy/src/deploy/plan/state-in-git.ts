/** Keeps a local Terraform state out of Git, because it holds the passwords of created stores. */
import { spawnSync } from 'node:child_process';
import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { shellWord } from '../../../../shared/src/input/index.ts';
import { STATE_FILES, stateRuleFor } from '../../package/source/state-rule.ts';
import type { MessageLossRisk } from '../losses.ts';
import { shortPath } from '../run-tool.ts';
import { type Plan, plannedCreations } from './plan.ts';
import type { StateLocation } from './terraform-state.ts';

const STORE_INSTANCE_TYPES = ['google_sql_database_instance', 'google_redis_instance'];
const GIT_TIMEOUT_MS = 30_000;

/** Returns the exit code. It is neither 0 nor 1 without Git or a repository. */
const runGit = (file: string, ...args: readonly string[]): number | null =>
  spawnSync('git', [...args, '--', basename(file)], { cwd: dirname(file), timeout: GIT_TIMEOUT_MS }).status;

const filesOf = ({ file }: StateLocation): readonly string[] => [file, `${file}.backup`];

/**
 * Adds a rule to the `.gitignore` beside a local state, also if the folder is not a repository yet. Returns the lines
 * to print.
 */
export function ignoreState(state: StateLocation): readonly string[] {
  const isIgnored = (file: string): boolean => runGit(file, 'check-ignore', '-q', '--no-index') === 0;
  if (!state.isLocal || filesOf(state).every(isIgnored)) return [];
  const file = join(dirname(state.file), '.gitignore');
  try {
    const text = existsSync(file) ? readFileSync(file, 'utf8') : undefined;
    if (text?.split(/\r?\n/).includes(STATE_FILES)) return [];
    appendFileSync(file, stateRuleFor(text));
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    throw new Error(
      `Cannot write ${shortPath(file)} (${code}). Add the line ${STATE_FILES} to it, so that Git ignores the Terraform state.`,
      { cause },
    );
  }
  return [`Added ${STATE_FILES} to ${shortPath(file)}, so that Git ignores the Terraform state.`];
}

/** Returns how to stop Git from tracking the state, or undefined if it does not. No ignore rule applies to a tracked file. */
export function adviseUntracking(state: StateLocation): string | undefined {
  const isTracked = (file: string): boolean => runGit(file, 'ls-files', '--error-unmatch') === 0;
  const trackedFiles = state.isLocal ? filesOf(state).filter(isTracked) : [];
  if (trackedFiles.length === 0) return undefined;
  const names = trackedFiles.map((file) => shellWord(basename(file))).join(' ');
  const folder = shellWord(shortPath(dirname(state.file)) || '.');
  return `If other checkouts deploy too, first move the state to a bucket. Then run: git -C ${folder} rm --cached ${names}`;
}

/** Only a new instance is a risk, so that a password that is already in Git blocks no unrelated change. */
export function findExposedPasswords(state: StateLocation, plan: Plan): readonly MessageLossRisk[] {
  const addsPassword = STORE_INSTANCE_TYPES.some((type) => plannedCreations(plan, type).length > 0);
  const remedy = addsPassword ? adviseUntracking(state) : undefined;
  if (remedy === undefined) return [];
  const problem = `Git tracks ${state.name}, which would receive the password of a new store.`;
  return [{ harm: 'leak a password', problem, remedy }];
}
