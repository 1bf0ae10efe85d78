import assert from 'node:assert/strict';
import { test } from 'node:test';
import { warnAboutAccounts } from './account-quota.ts';

test("deploy warns only if its new service accounts would exceed the project's default quota of 100", () => {
  assert.match(warnAboutAccounts('my-shop', 98, 3).join(), /my-shop would have 101 service accounts/);
  assert.deepEqual(warnAboutAccounts('my-shop', 97, 3), []);
  assert.deepEqual(warnAboutAccounts('my-shop', 150, 0), []);
});
