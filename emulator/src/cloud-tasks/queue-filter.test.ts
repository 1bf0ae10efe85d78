import assert from 'node:assert/strict';
import { test } from 'node:test';
import { status } from '@grpc/grpc-js';
import { defaultQueueConfig, queueToMessage } from './queue-config.ts';
import { queueFilter } from './queue-filter.ts';

const config = { ...defaultQueueConfig('projects/p/locations/l/queues/Mail'), routingOverride: undefined };
const queue = queueToMessage(config, true, Date.parse('2027-01-02T00:00:00Z'));
const matches = (filter: string): boolean => queueFilter(filter)(queue);

test('queueFilter ignores case, and matches a substring with ":" and the whole value with "="', () => {
  for (const yes of [
    '',
    'state: PAUSED',
    'state=paused',
    'name:mail',
    'name:"queues/M"',
    'state != RUNNING',
  ]) {
    assert.ok(matches(yes), yes);
  }
  for (const no of ['state: RUNNING', 'name = Mail', 'name: other', 'state != PAUSED'])
    assert.ok(!matches(no), no);
});

test('queueFilter compares numbers, durations and timestamps by value', () => {
  for (const yes of [
    'rate_limits.max_dispatches_per_second >= 500',
    'rateLimits.maxBurstSize<200',
    'retry_config.min_backoff = "0.1s"',
    'retry_config.max_backoff > 90s',
    'purge_time > "2027-01-01T00:00:00Z"',
  ]) {
    assert.ok(matches(yes), yes);
  }
  assert.ok(!matches('rate_limits.max_dispatches_per_second < 60'));
  assert.ok(!matches('purge_time < 2027-01-01T00:00:00Z'));
});

test('queueFilter combines conditions with AND and supports negation', () => {
  assert.ok(matches('state: PAUSED AND name: mail'));
  assert.ok(matches('state: PAUSED  NOT name: other -state:RUNNING '));
  assert.ok(!matches('state: PAUSED AND NOT name: mail'));
});

test('"field: *" matches queues in which the field is set', () => {
  assert.ok(matches('purge_time: *'));
  assert.ok(!matches('app_engine_routing_override: *'));
});

test('queueFilter rejects invalid conditions, and returns UNIMPLEMENTED for OR and parentheses', () => {
  const code = (filter: string): unknown => {
    try {
      queueFilter(filter);
      return 'accepted';
    } catch (error) {
      return (error as { code: unknown }).code;
    }
  };
  for (const wrong of [
    'colour = red',
    'state',
    'AND state: PAUSED',
    'state: PAUSED nonsense',
    'rate_limits.max_burst_size > many',
    'rate_limits = 5',
    'name.x: y',
    'retry_config.min_backoff = 5',
  ]) {
    assert.equal(code(wrong), status.INVALID_ARGUMENT, wrong);
  }
  assert.equal(code('state: PAUSED OR name: x'), status.UNIMPLEMENTED);
  assert.equal(code('(state: PAUSED)'), status.UNIMPLEMENTED);
});
