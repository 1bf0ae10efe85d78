/**
 * Decides which calls a fault rule affects. The result depends only on the seed, the rule and the call's identity, so
 * it does not change with the timing of concurrent processes.
 */
import { createHash } from 'node:crypto';
import type { Rule, Service } from './plan.ts';

/** Identifies a call as the nth call of a method on a resource, counted from 1. */
export type Call = Readonly<{ service: Service; method: string; resource: string; n: number }>;

/**
 * Returns whether a fault rule applies to a call. A rule with `share` applies to that fraction of calls. They are
 * selected by the first 32 bits of a SHA-256 hash of the seed, rule and call.
 */
export function ruleFires(seed: number, index: number, rule: Rule, call: Call): boolean {
  if (rule.nth !== undefined) return rule.nth.includes(call.n);
  if (rule.share === undefined) return true;
  const { service, method, resource, n } = call;
  const text = JSON.stringify([seed, index, service, method, resource, n]);
  return createHash('sha256').update(text).digest().readUInt32BE(0) / 2 ** 32 < rule.share;
}

/** An outage is a rule that fails every matching call, so that no retry can succeed. */
export const isOutage = ({ action, nth, share = 1, times }: Rule): boolean =>
  action.type === 'fail' && nth === undefined && share === 1 && times === undefined;

/**
 * Matches a pattern in which `*` stands for any characters. A regular expression with many stars would backtrack for
 * too long.
 */
export function wildcardMatcher(pattern: string): (resource: string) => boolean {
  const [prefix = '', ...middleParts] = pattern.split('*');
  const suffix = middleParts.pop();
  if (suffix === undefined) return (resource) => resource === pattern;
  return (resource) => {
    const suffixStart = resource.length - suffix.length;
    if (!resource.startsWith(prefix) || !resource.endsWith(suffix)) return false;
    let position = prefix.length;
    // Matching each part at its earliest position leaves the most room for the later parts.
    for (const part of middleParts) {
      const partIndex = resource.indexOf(part, position);
      if (partIndex < 0) return false;
      position = partIndex + part.length;
    }
    return position <= suffixStart;
  };
}
