import assert from 'node:assert/strict';
import { test } from 'node:test';
import { taskHeaders } from './task-headers.ts';

test('taskHeaders reads the schedule time and retry count of App Engine and HTTP targets', () => {
  const read = { etaMs: 1_900_000_000_123, retryCount: 2 };
  assert.deepEqual(
    taskHeaders({ 'x-appengine-tasketa': '1900000000.1234', 'x-appengine-taskretrycount': '2' }),
    read,
  );
  assert.deepEqual(
    taskHeaders({ 'x-cloudtasks-tasketa': '1900000000.1234', 'x-cloudtasks-taskretrycount': '2' }),
    read,
  );
  assert.deepEqual(taskHeaders({ 'x-appengine-tasketa': '1900000000' }), { etaMs: 1_900_000_000_000 });
});

test('taskHeaders omits malformed header values', () => {
  for (const value of ['', 'soon', '-1', '1e9', 'NaN', 'Infinity', '1,5', ' 5', '9'.repeat(40)]) {
    assert.deepEqual(taskHeaders({ 'x-appengine-tasketa': value, 'x-appengine-taskretrycount': value }), {});
  }
  assert.deepEqual(taskHeaders({ 'x-appengine-tasketa': ['1', '2'] }), {});
  assert.deepEqual(taskHeaders({}), {});
});
