/** Compares the old and new settings of each consumer, and returns the risks that the config model declares. */
import { isDeepStrictEqual } from 'node:util';
import {
  CONSUMER_CHANGES,
  type Edit,
  evaluateRules,
  flattenKeys,
  FUNCTION_KEYS,
  POLICY_NAMES,
  policyKeys,
  SUBSCRIBER_KEYS,
  valueAt,
} from '../../../shared/src/config/index.ts';
import type { Variables } from './config.ts';

/** Functions or subscribers by name, with the keys of the config file. */
export type Consumers = Readonly<Record<string, object>>;

const KEYS = new Map([...flattenKeys(SUBSCRIBER_KEYS), ...flattenKeys(FUNCTION_KEYS)]);
const PARTICIPLES = { add: 'added', change: 'changed', remove: 'removed' } as const;

function findEdit(path: string, previous: object, next: object): Edit | undefined {
  const [oldValue, newValue] = [previous, next].map((consumer) => valueAt(consumer, path));
  // Writing down a default is not a change.
  const defaultText = KEYS.get(path)?.default?.toString();
  if (isDeepStrictEqual(oldValue ?? defaultText, newValue ?? defaultText)) return undefined;
  if (oldValue === undefined) return 'add';
  return newValue === undefined ? 'remove' : 'change';
}

/** Whether a number falls, or a list loses an item. */
function isReduction(path: string, previous: object, next: object): boolean {
  const [oldValue, newValue] = [previous, next].map((each) => valueAt(each, path) ?? KEYS.get(path)?.default);
  return Array.isArray(oldValue) && Array.isArray(newValue)
    ? oldValue.some((item) => !newValue.includes(item))
    : Number(newValue) < Number(oldValue);
}

type RiskyEdit = Readonly<{ name: string; problem: string; remedy: string }>;

export const findRiskyEdits = (before: Consumers, after: Consumers): RiskyEdit[] =>
  Object.entries(after).flatMap(([name, next]) => {
    const previous = Object.hasOwn(before, name) ? before[name] : undefined;
    if (previous === undefined) return [];
    return Object.entries(CONSUMER_CHANGES).flatMap(([path, effects]) => {
      const edit = findEdit(path, previous, next);
      if (edit === undefined) return [];
      const effect = effects[edit];
      if (typeof effect === 'string') return [];
      const consumer = {
        kind: 'subscriber',
        ...next,
        previous,
        isReduced: isReduction(path, previous, next),
      };
      return evaluateRules([{ ...effect, keys: ['kind'], reason: effect.risk }], consumer).map(
        ({ reason }) => ({
          name,
          problem: `\`${path}\` of "${name}" is ${PARTICIPLES[edit]}. ${reason}`,
          remedy: effect.remedy,
        }),
      );
    });
  });

/** Reconstructs a function's settings from its variables. Selectors stay in their text form. */
export function settingsFromVariables(
  kind: string | undefined,
  env: Variables,
): Readonly<{ kind: string | undefined; to: string | undefined; env: Variables }> {
  const policies = POLICY_NAMES.flatMap((policy) => {
    const entries = policyKeys(policy).flatMap(([name, { variable }]) =>
      env[variable] ? [[name, env[variable]]] : [],
    );
    return entries.length === 0 ? [] : [[policy, Object.fromEntries(entries)]];
  });
  return { kind, to: env['TARGET_TOPIC']?.split('/').at(-1), env, ...Object.fromEntries(policies) };
}
