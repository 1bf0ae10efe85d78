import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  CHAIN_LOSS_RULES,
  CHAIN_WARNINGS,
  conditionsOf,
  evaluateRules,
  FILE_KEYS,
  fileRules,
  flattenKeys,
  FUNCTION_KEYS,
  LOSS_RULES,
  parseCondition,
  POLICIES,
  type Rule,
  STORES_KEYS,
  SUBSCRIBER_KEYS,
} from './index.ts';

const CONSUMER = {
  kind: 'subscriber',
  once: true,
  later: false,
  retry: { after: ['1d', '9d'] },
  debounce: { key: ['body:/a', 'body:/b'], wait: '2m', maxWait: '120s' },
  latest: { key: ['body:/a', 'body:/b'], version: 'body:/v' },
};

const breaks = (rule: Partial<Rule>): boolean =>
  evaluateRules([{ keys: ['once'], reason: '', ...rule }], CONSUMER).length > 0;

test('evaluate supports every condition operator, and a comparison with an absent key is false', () => {
  const expected = {
    debounce: true,
    later: false,
    'expire.after': false,
    'kind=subscriber': true,
    'kind=dedup': false,
    'debounce.key!=latest.version': true,
    'debounce.key!=latest.key': false,
    'debounce.key!=select.dedupId': false,
    'debounce.wait<=debounce.maxWait': true,
    'debounce.wait<debounce.maxWait': false,
    'debounce.wait>119s': true,
    'debounce.wait>2m': false,
    'latest.retention<=30s': false,
    'latest.version~^body:': true,
    'latest.key~^body:': false,
    'latest.key~","body:/b"': true,
    'retry.after>8d': true,
    'retry.after>9d': false,
    'sum(retry.after)+10%>263h': true,
    'sum(retry.after)+10%>11d': false,
  };
  for (const [condition, holds] of Object.entries(expected))
    assert.equal(breaks({ when: [condition] }), holds, condition);
});

test('a rule applies if its key is set and its "when", "all" and "unless" conditions allow it', () => {
  assert.ok(breaks({ when: ['later', 'debounce'], all: ['once', 'latest'], unless: ['later'] }));
  assert.ok(!breaks({ keys: ['later'] }));
  assert.ok(!breaks({ all: ['once', 'later'] }));
  assert.ok(!breaks({ unless: ['later', 'once'] }));
});

test('every path in a rule or a warning is a key of the config model', () => {
  const tables = [SUBSCRIBER_KEYS, FUNCTION_KEYS, STORES_KEYS, { stores: FILE_KEYS.stores }];
  const known = tables.flatMap((table) => flattenKeys(table)).map(([path]) => path);
  const used = [...fileRules(), ...LOSS_RULES, ...CHAIN_LOSS_RULES, ...CHAIN_WARNINGS].flatMap((rule) => [
    ...rule.keys,
    ...conditionsOf(rule)
      .map(parseCondition)
      .flatMap(({ path, other = path }) => [path, other])
      .map((path) => path.replace(/^upstream\./, '')),
  ]);
  assert.deepEqual(new Set(used).difference(new Set(known)), new Set(['env.DEDUP_STORE', 'route']));
});

test("a policy key's environment variable is its path in upper snake case", () => {
  for (const [path, { variable }] of flattenKeys(POLICIES).filter(([name]) => name.includes('.')))
    assert.equal(variable, path.replaceAll(/\.|(?=[A-Z])/g, '_').toUpperCase());
});

test('the default of every enum key is its first value', () => {
  const choices = flattenKeys(FUNCTION_KEYS).filter(([, { format, required }]) => format?.enum && !required);
  assert.ok(choices.length > 10);
  for (const [path, key] of choices) assert.equal(key.default, key.format?.enum?.[0], path);
});
