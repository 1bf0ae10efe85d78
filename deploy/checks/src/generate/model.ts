/** Data derived from the config model, shared by the Terraform and Bash generators. */
import {
  CHAIN_LOSS_RULES,
  CHAIN_WARNINGS,
  fileRules,
  type Format,
  FORMATS,
  type Key,
  LOSS_RULES,
  POLICIES,
  type Rule,
} from 'pubsub-guarantees/internal/config';

export const HEADER = '# Generated from shared/src/config by `npm run generate`. Do not edit.';

/** A validation rule with its severity. A `loss` is an error, except in the removal or description of a deployment. */
export type LeveledRule = Required<Rule> & Readonly<{ level: 'error' | 'loss' | 'warning' }>;

const withLevel = (level: LeveledRule['level'], rule: Rule): LeveledRule => {
  const { keys, when = [], all = [], unless = [], reason } = rule;
  return { level, keys, when, all, unless, reason };
};

/** The rules about one consumer's own options. */
export const RULES: readonly LeveledRule[] = [
  ...fileRules().map((rule) => withLevel('error', rule)),
  ...LOSS_RULES.map((rule) => withLevel('loss', rule)),
];

/** The rules about a consumer behind a function. */
export const CHAIN_RULES: readonly LeveledRule[] = [
  ...CHAIN_LOSS_RULES.map((rule) => withLevel('loss', rule)),
  ...CHAIN_WARNINGS.map((rule) => withLevel('warning', rule)),
];

/** The policies that at least one kind of function accepts. */
export const FUNCTION_POLICIES = Object.entries<Key>(POLICIES).filter(([, { kinds }]) => kinds?.length !== 0);

/** A flat list of the config keys of every policy in `FUNCTION_POLICIES`. Each `path` has the form `POLICY.NAME`. */
export const POLICY_KEYS = FUNCTION_POLICIES.flatMap(([policy, { keys = {} }]) =>
  Object.entries(keys).map(([name, { format = {}, required = false, variable = '' }]) => ({
    policy,
    name,
    path: `${policy}.${name}`,
    format,
    required,
    variable,
  })),
);

export const isDuration = (format: Format | undefined): boolean =>
  format === FORMATS.duration || format === FORMATS.durationOrZero;

export const typesOf = (format: Format): readonly string[] => [format.type ?? 'string'].flat();

/** Returns the regular expression that a string value must match. For a list, each item must match it. */
export function patternOf(format: Format): string {
  if (format.enum !== undefined) return `^(${format.enum.join('|')})$`;
  return format.pattern ?? (format.items === undefined ? '' : patternOf(format.items));
}

export function adviceOf(format: Format): string {
  if (format.errorMessage !== undefined) return format.errorMessage;
  if (format.enum !== undefined) return `Use one of ${format.enum.join(', ')}`;
  return format.type === 'boolean'
    ? 'Use true or false'
    : `Use a value of type ${typesOf(format).join(' or ')}`;
}
