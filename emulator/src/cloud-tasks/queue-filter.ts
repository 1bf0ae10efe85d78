/**
 * Implements the ListQueues filter, such as `state: PAUSED` or `rate_limits.max_dispatches_per_second >= 10 AND NOT
 * name: test`. It uses Cloud Logging's syntax (https://cloud.google.com/logging/docs/view/advanced_filters). OR and
 * parentheses are rejected with UNIMPLEMENTED.
 */
import { invalidArgument, unimplemented } from '../edge/status.ts';
import { readDuration } from '../edge/json-times.ts';
import { camelCase, fieldAt, kindOf, toJson } from '../edge/proto-json.ts';
import { tasksType } from '../edge/protos.ts';

type Condition = Readonly<{
  negated: boolean;
  kind: string;
  path: readonly string[];
  operator: string;
  value: string;
}>;

/** Returns whether a queue message matches the filter. */
export type QueueFilter = (queue: object) => boolean;

const CONDITION_PATTERN =
  /\s*(?:(?<negated>NOT\s+|-)?(?<field>[A-Za-z][\w.]*)\s*(?<operator><=|>=|!=|<|>|=|:)\s*(?:"(?<quoted>[^"]*)"|(?<bare>[^\s"()]+))|(?<other>\S+))/gy;

/** Throws INVALID_ARGUMENT for an invalid condition. An empty filter matches every queue. */
export function queueFilter(text: string): QueueFilter {
  const conditions: Condition[] = [];
  for (const { groups = {} } of text.trimEnd().matchAll(CONDITION_PATTERN)) {
    const { negated, field = '', operator = '', quoted, bare = '', other } = groups;
    if (other === 'AND' && conditions.length > 0) continue;
    if (other === 'OR' || other?.startsWith('(')) {
      throw unimplemented(`ListQueuesRequest.filter: this server knows no ${JSON.stringify(other)}.`);
    }
    if (other !== undefined) throw filterError(`${JSON.stringify(other)} is no condition`);
    const value = quoted ?? bare;
    const condition = { negated: negated !== undefined, operator, value, ...resolveField(field) };
    // Rejects a value of the wrong type now, even if there are no queues to compare.
    if (value !== '*') toComparable(condition.kind, value, field);
    conditions.push(condition);
  }
  return (queue) => {
    const json = toJson(tasksType('Queue'), queue);
    return conditions.every(
      (condition) => matchesCondition(condition, valueAt(json, condition.path)) !== condition.negated,
    );
  };
}

function resolveField(name: string): Pick<Condition, 'kind' | 'path'> {
  const field = fieldAt(tasksType('Queue'), name);
  if (field === undefined) throw filterError(`a queue has no field ${name}`);
  return { kind: kindOf(field), path: camelCase(name).split('.') };
}

function valueAt(json: unknown, path: readonly string[]): unknown {
  return path.reduce<unknown>(
    (node, part) => (node as Readonly<Record<string, unknown>> | undefined)?.[part],
    json,
  );
}

function matchesCondition({ kind, operator, value }: Condition, fieldValue: unknown): boolean {
  if (value === '*' && (operator === ':' || operator === '=')) return fieldValue !== undefined;
  // JSON omits a numeric field that is 0.
  const actualValue = fieldValue ?? (kind === 'int32' || kind === 'double' ? 0 : undefined);
  if (typeof actualValue !== 'string' && typeof actualValue !== 'number') return operator === '!=';
  const [left, right] = [toComparable(kind, String(actualValue)), toComparable(kind, value)];
  switch (operator) {
    case '<':
      return left < right;
    case '<=':
      return left <= right;
    case '>':
      return left > right;
    case '>=':
      return left >= right;
    case '!=':
      return left !== right;
    case ':':
      return typeof left === 'string' ? left.includes(String(right)) : left === right;
    default:
      return left === right;
  }
}

/** Strings are compared case-insensitively, as in Cloud Logging. */
function toComparable(kind: string, text: string, field = ''): number | string {
  if (kind === 'string' || kind === 'enum') return text.toLowerCase();
  const number = parseNumericValue(kind, text);
  if (number === undefined || Number.isNaN(number)) {
    throw filterError(`${JSON.stringify(text)} cannot be compared with ${field}`);
  }
  return number;
}

function parseNumericValue(kind: string, text: string): number | undefined {
  if (kind === 'Timestamp') return Date.parse(text);
  if (kind === 'int32' || kind === 'double') return Number(text);
  const duration = kind === 'Duration' ? readDuration(text) : undefined;
  return duration && Number(duration.seconds) + duration.nanos / 1e9;
}

const filterError = (reason: string): Error => invalidArgument(`ListQueuesRequest.filter: ${reason}.`);
