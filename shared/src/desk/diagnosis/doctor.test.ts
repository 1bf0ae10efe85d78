import assert from 'node:assert/strict';
import { test } from 'node:test';
import { translateError } from '../../postgres/errors.ts';
import { errorToCheckResult } from './doctor.ts';

const statusAfter = (code: string): string =>
  errorToCheckResult(translateError('a read', Object.assign(new Error('refused'), { code }))).status;

test('a health check is skipped if Postgres denies access to a table, and fails if it rejects the login', () => {
  assert.deepEqual(['42501', '28P01', '28000'].map(statusAfter), ['skipped', 'fail', 'fail']);
});
