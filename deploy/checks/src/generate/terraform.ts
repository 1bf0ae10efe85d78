/** Writes the config model as data for the Terraform modules. */
import {
  conditionsOf,
  deliveryLimitsOf,
  ENV_KEYS,
  fieldSettings,
  FILE_KEYS,
  type Format,
  FUNCTION_KINDS,
  type Key,
  millisecondsOf,
  parseCondition,
  SERVICE_KEYS,
  WAKE_CONCURRENCY,
} from 'pubsub-guarantees/internal/config';
import { SCHEDULER_REGIONS } from '../../../src/deploy/regions.ts';
import { RESOLVED_FORMAT } from '../../../src/config/index.ts';
import { locals, rows, toHcl } from './hcl.ts';
import {
  adviceOf,
  FUNCTION_POLICIES,
  HEADER,
  patternOf,
  POLICY_KEYS,
  type LeveledRule,
  RULES,
  typesOf,
} from './model.ts';

const POLICY_INPUTS = new Set(['orderingKeys', ...FUNCTION_POLICIES.map(([name]) => name)]);
const isPolicyInput = (path: string): boolean => POLICY_INPUTS.has(path.replace(/\..*/, ''));

/** Whether a condition can hold for a function of the guarantee module. */
function canHold(condition: string): boolean {
  const { path } = parseCondition(condition);
  return (
    condition !== 'kind=subscriber' && (path === 'kind' || path.startsWith('env.') || isPolicyInput(path))
  );
}

/** The policy module checks the variables of `env`, and allows more than a config file does. */
function toPolicyRules({ level: _level, ...rule }: LeveledRule): Omit<LeveledRule, 'level'>[] {
  const [keys, when] = [rule.keys.filter(isPolicyInput), rule.when.filter(canHold)];
  const canApply = keys.length > 0 && (when.length > 0 || rule.when.length === 0) && rule.all.every(canHold);
  return canApply ? [{ ...rule, keys, when, unless: rule.unless.filter(canHold) }] : [];
}

/** Returns the generated model.tf of modules/policy/rules. */
export function rulesModule(): string {
  const rules = RULES.flatMap(toPolicyRules);
  const conditions = new Set(rules.flatMap((rule) => [...rule.keys, ...conditionsOf(rule)]));
  const parsed = [...conditions].map((source) => ({ source, ...parseCondition(source) }));
  return `${HEADER}\n\n${locals({ conditions: rows(parsed), rules: rows(rules) })}`;
}

/**
 * Returns a pattern that checks a value's type by matching its JSON form. A direct type check would not work, because
 * Terraform converts silently between types.
 */
const jsonPatternOf = (format: Format): string => `^(${jsonAlternativesOf(format)})$`;

function jsonAlternativesOf(format: Format): string {
  const { firstOf, minItems = 0, maxItems = '' } = format;
  const patterns: Readonly<Record<string, string>> = {
    string: '".*',
    integer: '-?[0-9]+',
    number: '-?[0-9.]+',
    boolean: [true, false].filter((value) => value !== format.not?.const).join('|'),
    object: firstOf === undefined ? '\\{.*' : `\\{"firstOf":${jsonAlternativesOf(firstOf)}\\}`,
    array: `\\[("([^"\\\\]|\\\\.)*",?){${minItems},${maxItems}}\\]`,
  };
  return typesOf(format)
    .map((type) => patterns[type])
    .join('|');
}

/** Returns the generated model.tf of modules/store-firestore. */
export function firestoreModule(): string {
  const fields = fieldSettings().map(({ isTtl, ...setting }) => ({ ...setting, is_ttl: isTtl }));
  return `${HEADER}\n\n${locals({ fields: rows(fields) })}`;
}

/** Returns the generated model.tf of modules/config, with the formats of the values that a caller may compute. */
export function configModule(): string {
  const formats = Object.entries({
    project: FILE_KEYS.project.format,
    region: FILE_KEYS.region.format,
    serviceAccount: FILE_KEYS.serviceAccount.format,
    channel: FILE_KEYS.alerts.keys?.['channels']?.format?.items,
    image: SERVICE_KEYS.image.format,
  }).map(([name, format = {}]) => [name, { pattern: patternOf(format), advice: adviceOf(format) }]);
  return `${HEADER}\n\n${locals({ format: toHcl(RESOLVED_FORMAT), formats: toHcl(Object.fromEntries(formats)) })}`;
}

/** Returns the generated model.tf of modules/policy, with the defaults that depend on the kind or that the function applies. */
export function policyModule(): string {
  const deliveryLimits = FUNCTION_KINDS.map((kind) => {
    const { retentionSeconds, maxDeliveryAttempts = null } = deliveryLimitsOf(kind);
    return [kind, { retention_seconds: retentionSeconds, max_delivery_attempts: maxDeliveryAttempts }];
  });
  return `${HEADER}\n\n${locals({
    delivery_limits: toHcl(Object.fromEntries(deliveryLimits)),
    default_gap_timeout_seconds: toHcl(millisecondsOf(ENV_KEYS.ORDER_GAP_TIMEOUT.default) / 1_000),
  })}`;
}

/** Returns the generated model.tf of modules/desk. */
export function deskModule(): string {
  return `${HEADER}\n\n${locals({ scheduler_regions: toHcl(SCHEDULER_REGIONS.toSorted()) })}`;
}

/** Returns the generated model.tf of modules/stack. */
export function stackModule(): string {
  return `${HEADER}\n\n${locals({ wake_concurrency: toHcl(WAKE_CONCURRENCY) })}`;
}

const snakeCase = (name: string): string => name.replaceAll(/[A-Z]/g, '_$&').toLowerCase();

function variableOf(policy: string, { description, kinds }: Key): string {
  const keys = POLICY_KEYS.filter((key) => key.policy === policy);
  const width = Math.max(...keys.map(({ name }) => snakeCase(name).length));
  const attributes = keys.map(({ name, format, required }) => {
    const type = format.firstOf === undefined ? 'string' : 'any';
    return `    ${snakeCase(name).padEnd(width)} = ${required ? type : `optional(${type})`}\n`;
  });
  const usage = `It has the keys of \`${policy}\` in docs/guides/policies.md, in snake case.`;
  const text = `${kinds === undefined ? '' : `For ${kinds.join(', ')} functions. `}${description} ${usage}`;
  return `variable "${snakeCase(policy)}" {
  description = ${toHcl(text)}
  type = object({
${attributes.join('')}  })
  default = null
}
`;
}

/** Returns the generated model.tf of modules/guarantee, with the policy variables and their formats. */
export function guaranteeModule(): string {
  const inputs = FUNCTION_POLICIES.map(([policy]) => `${policy} = var.${snakeCase(policy)}`);
  const keys = POLICY_KEYS.map(({ policy, name, variable, required, format }) => ({
    policy,
    name,
    attribute: snakeCase(name),
    variable,
    required,
    json: jsonPatternOf(format),
    pattern: patternOf(format),
    advice: adviceOf(format),
  }));
  return [
    `${HEADER}\n`,
    ...FUNCTION_POLICIES.map(([policy, key]) => variableOf(policy, key)),
    locals({ policy_inputs: `{ ${inputs.join(', ')} }`, policy_keys: rows(keys) }),
  ].join('\n');
}
